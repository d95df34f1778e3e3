//go:build e2e

package gitsource_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func fetchHistory(t *testing.T, arg string) fetched {
	t.Helper()
	f, err := tryFetch(t, arg, gitsource.Options{Select: withHistory})
	testkit.Check(t, err)
	return f
}

// threeReleases has the tags v1, v2 (lightweight) and v3, and a merge. The last commit renames a file.
func threeReleases(t *testing.T, initArgs ...string) *gitsourcetest.Repository {
	t.Helper()
	r := gitsourcetest.New(t, hello, initArgs...)
	r.Tag("v1")
	side := r.GitInput("Andr\xe9", "-c", "i18n.commitEncoding=latin1", "commit-tree", "-p", "HEAD", "HEAD^{tree}")
	r.Commit(map[string]string{"bin/more": "first\n"})
	r.Git("merge", "--quiet", "--no-edit", side)
	r.Git("tag", "v2")
	r.Git("mv", "bin/more", "bin/moved")
	r.Commit(map[string]string{"bin/moved": "second\n"})
	r.Tag("v3")
	return r
}

func TestE2EGitSeesTheHistoryAsInTheRepository(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"sha1", "sha256"} {
		r := threeReleases(t, "--object-format="+format)
		r.Git("checkout", "--quiet", "--detach")
		r.Git("branch", "--delete", "main")
		built := gitsourcetest.At(t, t.TempDir())
		marker := filepath.Join(t.TempDir(), `a "$b" 100%`)
		testkit.Check(t, fetchHistory(t, r.Dir).CheckoutWatched(t.Context(), built.Dir, marker))
		// The tests' git allows only the protocol file.
		inBuild := func(command string) string {
			return built.Git("-c", "alias.x=!unset GIT_ALLOW_PROTOCOL; git "+command, "x")
		}
		for _, command := range []string{
			"log --decorate=full", "describe --dirty", "describe HEAD^", "describe --tags HEAD^", "shortlog HEAD", "rev-list --count v1..",
			"show --no-patch", "tag -n", "remote", "rev-parse --is-shallow-repository", "archive HEAD", "fsck --no-dangling",
		} {
			if got, want := inBuild(command), r.Git(strings.Fields(command)...); got != want {
				t.Errorf("%s: git %s printed %q, want %q", format, command, got, want)
			}
		}
		inBuild("clone --quiet --shared . " + t.TempDir())
		if os.Remove(marker) == nil {
			t.Errorf("%s: git missed an object", format)
		}
		for _, command := range []string{"log -- README", "log -1 --stat", "blame README", "show v1:README", "diff v1"} {
			inBuild(command + " || true")
			if os.Remove(marker) != nil {
				t.Errorf("%s: git %s left no marker", format, command)
			}
		}
	}
}

func TestE2EAFullHistoryHasTheEarlierFilesFromEveryKindOfClone(t *testing.T) {
	t.Parallel()
	fetchFull := func(target string) fetched {
		f, err := tryFetch(t, target, gitsource.Options{Select: withFullHistory})
		testkit.Check(t, err)
		return f
	}
	r := threeReleases(t)
	r.Git("config", "uploadpack.allowFilter", "true")
	r.Git("mv", "README", "README.md")
	r.Commit(nil)
	r.Tag("v4")
	want := fetchFull(r.Dir)
	built := checkout(t, want.Tree)
	for _, command := range []string{"log --stat", "blame README.md", "diff v1", "show v2:bin/more", "fsck --no-dangling"} {
		if got, want := built.Git(strings.Fields(command)...), r.Git(strings.Fields(command)...); got != want {
			t.Errorf("git %s printed %q, want %q", command, got, want)
		}
	}
	targets := map[string]string{"download": "git+" + bare(t, r)}
	for _, option := range []string{"--filter=blob:none", "--depth=1"} {
		targets[option] = t.TempDir()
		r.Git("clone", "--quiet", "--branch=v4", option, r.URL(), targets[option])
	}
	for kind, target := range targets {
		if got := fetchFull(target + "@v4").Packs; !reflect.DeepEqual(got, want.Packs) {
			t.Errorf("%s: packs %v, want %v", kind, got, want.Packs)
		}
	}

	_, err := gitsource.Open(t.Context(), want.Commit, want.Tag, want.paths(), withHistory)
	wantError(t, err, nil, "history.pack")
	_, err = gitsource.Open(t.Context(), want.Commit, want.Tag, fetchHistory(t, r.Dir).paths(), withFullHistory)
	wantError(t, err, gitsource.ErrContradiction, "lacks")

	// Without earlier tags, their list is the same object as an empty file.
	r = gitsourcetest.New(t, map[string]string{"README": ""})
	r.Commit(map[string]string{"README": "filled"})
	r.Tag("v1")
	checkout(t, fetchFull(r.Dir).Tree).Git("show", "HEAD^:README")
}

func TestE2EOddTagsAreRepairedOrLeftOut(t *testing.T) {
	t.Parallel()
	r := threeReleases(t)
	r.Tag("v3rc1")
	r.Git("tag", "renamed", "v1")
	r.Git("tag", "--message=Again", "nested", "v1")
	r.Git("tag", "--message=A key", "blob", "HEAD:README")
	r.Git("tag", "v$(id)", "v2")
	r.Commit(nil)
	r.Tag("v4")
	f := fetchHistory(t, r.Dir+"@v3")
	got := checkout(t, f.Tree).Git("tag", "--format=%(refname:short) %(tag) %(taggerdate:unix)")
	if want := "nested nested 1700000000\nrenamed renamed 1700000000\nv1 v1 1700000000\nv2  \nv3 v3 1700000000"; got != want {
		t.Errorf("tags %q, want %q", got, want)
	}
	if len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0], "v$(id)") {
		t.Errorf("warnings %q", f.Warnings)
	}
}

func TestE2EEveryKindOfCloneGivesTheSameHistory(t *testing.T) {
	t.Parallel()
	r := threeReleases(t)
	r.Git("config", "uploadpack.allowFilter", "true")
	want := fetchHistory(t, r.Dir).Packs
	check := func(kind, target string) {
		if got := fetchHistory(t, target+"@v3").Packs; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: packs %v, want %v", kind, got, want)
		}
	}
	check("download", "git+"+bare(t, r))
	var clone *gitsourcetest.Repository
	for _, option := range []string{"--no-tags", "--filter=blob:none", "--depth=1"} {
		clone = gitsourcetest.At(t, filepath.Join(t.TempDir(), "a:b"))
		r.Git("clone", "--quiet", "--branch=v3", "--single-branch", option, r.URL(), clone.Dir)
		state := func() string { return clone.Git("count-objects", "-v") + clone.Git("log", "--all", "--decorate") }
		before := state()
		check(option, clone.Dir)
		if state() != before {
			t.Errorf("%s: the clone was changed", option)
		}
	}

	clone.Commit(map[string]string{"README": "not pushed"})
	clone.Tag("v4")
	if got := checkout(t, fetchHistory(t, clone.Dir).Tree).Git("tag"); got != "v1\nv2\nv3\nv4" {
		t.Errorf("tags of a commit that was not pushed: %q", got)
	}
	clone.Git("remote", "remove", "origin")
	_, err := tryFetch(t, clone.Dir, gitsource.Options{Select: withHistory})
	wantError(t, err, nil, "is incomplete")

	r.Git("replace", "--graft", "v2")
	r.Git("config", "core.useReplaceRefs", "true")
	writeFile(t, filepath.Join(r.Dir, ".git/info/grafts"), r.Head()+"\n")
	check("grafts", r.Dir)
}

func TestE2ESubmodulesHaveAHistoryOrAreSkipped(t *testing.T) {
	t.Parallel()
	gone := gitsourcetest.New(t, hello)
	library := threeReleases(t)
	library.Submodule("tests", gone)
	library.Tag("v4")
	r := gitsourcetest.New(t, nil)
	r.Submodule("lib", library)
	r.Tag("v1")
	testkit.Check(t, os.RemoveAll(gone.Dir))
	f, err := tryFetch(t, r.Dir, gitsource.Options{Select: selecting(gitsource.Selection{History: true, SkipSubmodules: []string{"lib/tests"}})})
	testkit.Check(t, err)
	built := checkout(t, f.Tree)
	if got := built.Git("-C", "lib", "describe", "HEAD", "HEAD^") + built.Git("status", "--short"); got != "v4\nv3" {
		t.Errorf("git printed %q", got)
	}
	for want, skip := range map[string][]string{"there is no pack": nil, "leaves it out": {"lib"}, "is not a submodule": {"lib/tests", "lib/bin"}} {
		_, err := gitsource.Open(t.Context(), f.Commit, f.Tag, f.paths(), selecting(gitsource.Selection{History: true, SkipSubmodules: skip}))
		wantError(t, err, nil, want)
	}
	wantError(t, f.CheckProject("lib/bin"), gitsource.ErrContradiction, "is a submodule")
}

package gitsource_test

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// twoReleases has the annotated tags v1 and v2.
func twoReleases(t *testing.T) *gitsourcetest.Repository {
	t.Helper()
	r := gitsourcetest.New(t, hello)
	r.Tag("v1")
	r.Commit(map[string]string{"README": "second\n"})
	r.Tag("v2")
	return r
}

// checkoutOfJob fetches from origin with an option, and then makes v2 a lightweight tag, as CI services do.
func checkoutOfJob(t *testing.T, origin *gitsourcetest.Repository, option string) *gitsourcetest.Repository {
	t.Helper()
	job := gitsourcetest.At(t, t.TempDir())
	job.Git("init", "--quiet")
	job.Git("remote", "add", "origin", origin.URL())
	job.Git("fetch", "--quiet", option, "origin", origin.Head())
	job.Git("fetch", "--quiet", "--no-tags", "origin", "+"+origin.Head()+":refs/tags/v2")
	job.Git("checkout", "--quiet", "refs/tags/v2")
	return job
}

func TestAReplacedTagIsTakenFromTheOrigin(t *testing.T) {
	t.Parallel()
	origin := twoReleases(t)
	for _, o := range []gitsource.Options{{}, {Select: withHistory}} {
		want := testkit.Must(tryFetch(t, origin.Dir, o))
		for _, option := range []string{"--depth=1", "--tags"} {
			job := checkoutOfJob(t, origin, option)
			got, err := tryFetch(t, job.Dir, o)
			testkit.Check(t, err)
			if !reflect.DeepEqual(got.Packs, want.Packs) {
				t.Errorf("%s: packs %v, want %v", option, got.Packs, want.Packs)
			}
			if job.Git("cat-file", "-t", "v2") != "commit" {
				t.Errorf("%s: the checkout was changed", option)
			}
		}
	}
}

func TestARealLightweightTagIsReleased(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ inOrigin, warning string }{
		"pushed":            {"tag --force v2", ""},
		"not pushed":        {"tag --delete v2", ""},
		"the tag of a tag":  {"tag --force --message=again v2 v2", ""},
		"moved in checkout": {"tag --force --message=earlier v2 HEAD^", "another commit"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			origin := twoReleases(t)
			origin.Git(strings.Fields(c.inOrigin)...)
			got, err := tryFetch(t, checkoutOfJob(t, origin, "--depth=1").Dir, gitsource.Options{Select: withHistory})
			testkit.Check(t, err)
			if got.Annotated {
				t.Error("the tag is annotated")
			}
			if !strings.Contains(strings.Join(got.Warnings, "\n"), c.warning) {
				t.Errorf("warnings %q, want %q", got.Warnings, c.warning)
			}
		})
	}
}

func TestARealLightweightTagIsReleasedOfflineWithAWarning(t *testing.T) {
	t.Parallel()
	origin := twoReleases(t)
	origin.Git("tag", "--force", "v2")
	job := checkoutOfJob(t, origin, "--tags")
	job.Git("remote", "set-url", "origin", filepath.Join(t.TempDir(), "gone"))
	if got := strings.Join(fetch(t, job.Dir).Warnings, "\n"); !strings.Contains(got, "does not answer") {
		t.Errorf("warnings %q", got)
	}
}

func TestAReplacedTagThatCannotBeDownloadedIsRefusedWithACommandThatRestoresIt(t *testing.T) {
	t.Parallel()
	origin := twoReleases(t)
	gone := "file://" + filepath.Join(t.TempDir(), "gone")
	offline := checkoutOfJob(t, origin, "--tags")
	offline.Git("remote", "set-url", "origin", gone)
	// Only the settings of this checkout lead to the origin, as with the credentials of a job.
	private := checkoutOfJob(t, origin, "--depth=1")
	private.Git("remote", "set-url", "origin", gone)
	private.Git("config", "url."+origin.URL()+".insteadOf", gone)
	// The first question to the origin fails, and the download of the history succeeds.
	unsteady := checkoutOfJob(t, origin, "--depth=1")
	unsteady.Git("config", "protocol.file.allow", "never")

	for _, job := range []*gitsourcetest.Repository{offline, private, unsteady} {
		_, err := tryFetch(t, job.Dir, gitsource.Options{Select: withHistory})
		if err == nil {
			t.Fatal("the replaced tag was accepted")
		}
		wantError(t, err, nil, "has replaced the annotated tag")
		_, command, _ := strings.Cut(failure.InlineAdvice(err).Error(), "run: ")
		command, _, _ = strings.Cut(command, ";")
		job.Git("-c", "alias.advice=!"+command, "advice")
		got, err := tryFetch(t, job.Dir, gitsource.Options{Select: withHistory})
		testkit.Check(t, err)
		if !got.Annotated {
			t.Errorf("the tag is still lightweight after %s", command)
		}
	}
}

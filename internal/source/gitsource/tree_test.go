package gitsource_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	pointer    = "version https://git-lfs.github.com/spec/v1\noid sha256:4d7a214614ab2935c943f9e0ff69d22eadbb8f32b1258daaa5e2ca24d17e2393\nsize 12345\n"
	attributes = "*.bin filter=lfs diff=lfs merge=lfs -text\n"
	unknownID  = "1111111111111111111111111111111111111111"
)

// doubled returns a directory in which an entry occurs 2^levels times.
func doubled(f *packBuilder, entry string, levels int) string {
	both := entry
	for range levels {
		both = f.dir("a", both) + f.dir("b", both)
	}
	return both
}

func TestUnsafeTreesAreRefused(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		entries func(*packBuilder) string
		want    string
	}{
		"dot dot":        {func(f *packBuilder) string { return f.dir("..", f.file("x", "")) }, `forbidden name ".."`},
		"slash":          {func(f *packBuilder) string { return f.file("a/b", "") }, "forbidden name"},
		"empty name":     {func(f *packBuilder) string { return f.file("", "") }, "forbidden name"},
		"long name":      {func(f *packBuilder) string { return f.file(strings.Repeat("n", 256), "") }, "too long"},
		"twice":          {func(f *packBuilder) string { return f.link("a", "b") + f.file("a.c", "") + f.dir("a", f.file("x", "")) }, `"a" occurs twice`},
		"unsorted":       {func(f *packBuilder) string { return f.file("b", "") + f.file("a", "") }, "not sorted"},
		"setuid":         {func(f *packBuilder) string { return treeEntry("104755", "a", f.object("blob", "")) }, "unknown mode"},
		"truncated":      {func(f *packBuilder) string { return f.file("a", "")[:15] }, "truncated"},
		"linked modules": {func(f *packBuilder) string { return f.link(".GitModules", "a") }, "forbids for .gitmodules"},
		"empty link":     {func(f *packBuilder) string { return f.link("a", "") }, "has 0 bytes"},
		"link with zero": {func(f *packBuilder) string { return f.link("a", "..\x00x") }, "zero byte"},
		"LFS": {
			func(f *packBuilder) string {
				return f.file(".gitattributes", attributes) + f.dir("d", f.file("x.bin", pointer))
			},
			`"d/x.bin" is a Git LFS pointer`,
		},
		"many entries": {func(f *packBuilder) string { return doubled(f, "", 40) }, "more than 250000 files"},
		"many bytes":   {func(f *packBuilder) string { return doubled(f, f.file("x", strings.Repeat("0", 1<<20)), 12) }, "bytes in its checkout"},
		"deep": {
			func(f *packBuilder) (entry string) {
				for range 129 {
					entry = f.dir("d", entry)
				}
				return entry
			},
			"directories deep",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f packBuilder
			commit := f.commit(test.entries(&f))
			_, err := open(t, commit, f.write(t, commit))
			wantError(t, err, gitsource.ErrMalformed, test.want)
		})
	}
}

func TestUnsafeLinksAreNotFollowed(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		entries func(*packBuilder) string
		want    string
	}{
		"absolute link":   {func(f *packBuilder) string { return f.link("a", "/etc/passwd") }, `link "a" to "/etc/passwd" leaves the tree`},
		"link up":         {func(f *packBuilder) string { return f.link("a", "d/../../x") + f.dir("d", f.file("x", "")) }, `link "a" to "d/../../x" leaves the tree`},
		"link out and in": {func(f *packBuilder) string { return f.link("a", "../source/b") + f.file("b", "") }, "leaves the tree"},
		"link via link":   {func(f *packBuilder) string { return f.link("a", "d/up/..") + f.dir("d", f.link("up", "..")) }, "leaves the tree"},
		"link via a directory of the build": {
			func(f *packBuilder) string { return f.link("a", "later/../here/..") + f.link("here", ".") }, "leaves the tree",
		},
		"link into .git": {func(f *packBuilder) string { return f.link("a", ".git/config") }, "leads to a .git path"},
		"link loop":      {func(f *packBuilder) string { return f.link("a", "b") + f.link("b", "a") }, "is a loop"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f packBuilder
			commit := f.commit(test.entries(&f))
			tree, err := open(t, commit, f.write(t, commit))
			testkit.Check(t, err)
			_, err = tree.Open("a")
			wantError(t, err, gitsource.ErrMalformed, test.want)
		})
	}
}

func TestEverySpellingOfDotGitIsRefused(t *testing.T) {
	t.Parallel()
	for _, name := range []string{".git", ".GIT", ".git.", ".git . ", "GIT~1", ".git::$INDEX_ALLOCATION", `a\.git\hooks`, ".g\u200cit", "\ufeff.git"} {
		var f packBuilder
		commit := f.commit(f.dir("d", f.dir(name, f.file("config", ""))))
		_, err := open(t, commit, f.write(t, commit))
		wantError(t, err, gitsource.ErrMalformed, "is a .git path")
	}
}

func TestUnusualTreesAreAccepted(t *testing.T) {
	t.Parallel()
	var f packBuilder
	commit := f.commit(
		f.file(".gitattributes", "# "+attributes), f.dir(".github", f.file("a.git", "")), f.link("dangling", "build/../out/x"),
		f.dir("empty", f.dir("empty")), f.file("fixture.bin", pointer), f.link("here", "."),
		f.dir("lfs", f.file(".gitattributes", attributes)), treeEntry("100664", "old", f.object("blob", "old")), f.link("via", "here/lfs/../old"),
	)
	tree, err := open(t, commit, f.write(t, commit))
	testkit.Check(t, err)
	if got, err := fs.ReadFile(tree, "here/via"); err != nil || string(got) != "old" {
		t.Errorf("through links: got %q, %v", got, err)
	}
	for _, name := range []string{"dangling", "empty", "old/x", ".git"} {
		if _, err := tree.Open(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: got %v, want that it does not exist", name, err)
		}
	}
	if got := checkout(t, tree).Git("status", "--porcelain"); got != "" {
		t.Errorf("git status: %s", got)
	}
}

func TestPacksMustHoldExactlyTheCommitAndItsTag(t *testing.T) {
	t.Parallel()
	tag := func(texts ...string) func(*packBuilder, string) {
		return func(f *packBuilder, commit string) {
			for _, text := range texts {
				f.object("tag", strings.ReplaceAll(text, "COMMIT", commit))
			}
		}
	}
	for want, change := range map[string]func(f *packBuilder, commit string){
		"objects that do not belong to its commit, such as blob": func(f *packBuilder, _ string) { f.object("blob", "hidden") },
		"such as tree":                    func(f *packBuilder, _ string) { f.commit() },
		"such as tag":                     tag(tagText("COMMIT", "commit", "v1"), tagText("COMMIT", "commit", "v2")),
		"lacks blob":                      func(f *packBuilder, _ string) { f.entries = f.entries[1:]; f.object("blob", "replaced") },
		"lacks commit":                    func(f *packBuilder, _ string) { f.entries = f.entries[:2] },
		`"v1" names commit ` + unknownID:  tag(tagText(unknownID, "commit", "v1")),
		`"v1" was made for tag "v0.9"`:    tag(tagText("COMMIT", "commit", "v0.9")),
		`"v1" names a tag, not a commit;`: tag(tagText(unknownID, "tag", "v1")),
	} {
		var f packBuilder
		commit := f.commit(f.file("a", "text"))
		change(&f, commit)
		_, err := open(t, commit, f.write(t, commit))
		wantError(t, err, gitsource.ErrContradiction, want)
	}
}

func TestDamagedPacksAreRefused(t *testing.T) {
	t.Parallel()
	with := func(kind byte, size uint64, content string) func(*packBuilder) []byte {
		return func(f *packBuilder) []byte { f.raw(kind, size, content); return withChecksum(f.body()) }
	}
	for _, test := range []struct {
		want string
		pack func(*packBuilder) []byte
	}{
		{"not a Git pack", func(*packBuilder) []byte { return nil }},
		{"not a Git pack", func(*packBuilder) []byte { return []byte(strings.Repeat("<html>", 20)) }},
		{"wrong checksum", func(f *packBuilder) []byte { return append(f.body(), make([]byte, 20)...) }},
		{"unexpected EOF", func(f *packBuilder) []byte { return withChecksum(f.body()[:60]) }},
		{"data after the last object", func(f *packBuilder) []byte { return withChecksum(append(f.body(), 0)) }},
		{"objects", func(*packBuilder) []byte { return withChecksum([]byte("PACK\x00\x00\x00\x02\xff\xff\xff\xff")) }},
		{"occurs twice", with(3, 4, "text")},
		{"is a delta", with(7, 1, "x")},
		{"stated 1 bytes", with(3, 1, "much more")},
		{"stated 9 bytes", with(3, 9, "less")},
		{"bytes in its objects", with(3, gitsource.MaxBytes, "")},
		{"bytes in its objects", with(3, 1<<63+1, "x")},
		{"bytes of commits, trees", with(2, 1<<30, "")},
		{`object of tag "v1" is damaged`, with(4, 1, "x")},
	} {
		var f packBuilder
		commit := f.commit(f.file("a", "text"))
		_, err := open(t, commit, writePack(t, commit, test.pack(&f)))
		wantError(t, err, gitsource.ErrMalformed, test.want)
	}
}

func TestEachSubmoduleNeedsItsPackAndNoOtherIsAllowed(t *testing.T) {
	t.Parallel()
	var top, sub, other packBuilder
	library := sub.commit(sub.link("up", "../z"))
	commit := top.commit(treeEntry("160000", "a", library), treeEntry("160000", "b", library), top.file("z", "text"))
	packs := []string{top.write(t, commit), sub.write(t, library), other.write(t, other.commit())}

	tree, err := open(t, commit, packs[:2]...)
	testkit.Check(t, err)
	if got, err := fs.ReadFile(tree, "b/up"); err != nil || string(got) != "text" {
		t.Errorf("got %q, %v", got, err)
	}
	_, err = open(t, commit, packs[0])
	wantError(t, err, gitsource.ErrContradiction, "no pack for commit "+library+` of submodule "a"`)
	_, err = open(t, commit, packs[1])
	wantError(t, err, gitsource.ErrContradiction, "no pack for commit "+commit)
	_, err = open(t, commit, packs...)
	wantError(t, err, gitsource.ErrContradiction, "belongs neither")
	sub.object("tag", tagText(library, "commit", "v1"))
	_, err = open(t, commit, packs[0], sub.write(t, library))
	wantError(t, err, gitsource.ErrContradiction, "such as tag")
}

func TestSubmodulesAreLimitedInNumberAndDepth(t *testing.T) {
	t.Parallel()
	for want, shape := range map[string]struct{ levels, width int }{
		"more than 200 submodules": {3, 6}, "nested in more than 8 repositories": {9, 1},
	} {
		var packs, entries []string
		var commit string
		for range shape.levels + 1 {
			var f packBuilder
			commit = f.commit(entries...)
			packs, entries = append(packs, f.write(t, commit)), nil
			for i := range shape.width {
				entries = append(entries, treeEntry("160000", fmt.Sprint(i), commit))
			}
		}
		_, err := open(t, commit, packs...)
		wantError(t, err, gitsource.ErrMalformed, want)
	}
}

func TestNamesOfTheRequestAreChecked(t *testing.T) {
	t.Parallel()
	var f packBuilder
	commit := f.commit()
	packs := []string{f.write(t, commit)}
	for _, tag := range []string{"../../hooks/x", "/v1", "v1/", "v1.lock", "-v1", "v 1", "v1\n", "v\u202e1", "a@{1}", strings.Repeat("v", 201)} {
		_, err := gitsource.Open(t.Context(), commit, tag, packs, nil)
		wantError(t, err, gitsource.ErrMalformed, "not a valid name of a tag")
	}
	_, err := open(t, commit[:12], packs...)
	wantError(t, err, gitsource.ErrMalformed, "not the full id")
	if !gitsource.IsPackName(gitsource.PackName(commit)) || gitsource.IsPackName("data.pack") || gitsource.IsPackName(commit) {
		t.Error("IsPackName does not agree with PackName")
	}
}

func TestFaultsOfTheMachineAreNotBlamedOnTheSource(t *testing.T) {
	t.Parallel()
	var f packBuilder
	commit := f.commit()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, interrupted := gitsource.Open(ended, commit, "v1", []string{f.write(t, commit)}, nil)
	_, missing := open(t, commit, filepath.Join(t.TempDir(), gitsource.PackName(commit)))
	for want, err := range map[error]error{context.Canceled: interrupted, fs.ErrNotExist: missing} {
		if !errors.Is(err, want) || errors.Is(err, gitsource.ErrMalformed) || errors.Is(err, gitsource.ErrContradiction) {
			t.Errorf("got %v, want only %v", err, want)
		}
	}
}

// FuzzOpen changes a tree, two links and further bytes of a pack. Ids and checksum stay right,
// since nothing else would be reached otherwise.
func FuzzOpen(f *testing.F) {
	var seed packBuilder
	f.Add("name", "100644", "d/up/name", "..", []byte(nil))
	f.Add("e", "120000", "d/up/..", "../e", seed.body())
	seed.object("tag", tagText(unknownID, "commit", "v1"))
	f.Add("x", "40000", "x/../a", "up", seed.entries[0])
	f.Fuzz(func(t *testing.T, name, mode, first, second string, further []byte) {
		var f packBuilder
		commit := f.commit(f.link("a", first), f.dir("d", f.link("up", second)), treeEntry(mode, name, f.object("blob", first)))
		if len(further) > 0 {
			f.entries = append(f.entries, further)
		}
		tree, err := open(t, commit, f.write(t, commit))
		if err != nil {
			if !errors.Is(err, gitsource.ErrMalformed) && !errors.Is(err, gitsource.ErrContradiction) {
				t.Fatalf("error of no class: %v", err)
			}
			return
		}
		dir, err := filepath.EvalSymlinks(checkout(t, tree).Dir)
		testkit.Check(t, err)
		for _, path := range []string{"a", "d/up", name} {
			inTree, err := fs.ReadFile(tree, path)
			if errors.Is(err, gitsource.ErrMalformed) {
				continue // an unsafe link
			}
			target, err := filepath.EvalSymlinks(filepath.Join(dir, path))
			if err != nil {
				continue
			}
			inside, _ := filepath.Rel(dir, target)
			if !filepath.IsLocal(inside) || slices.Contains(strings.Split(inside, "/"), ".git") {
				t.Fatalf("%q leads to %q", path, target)
			}
			onDisk, _ := os.ReadFile(target)
			if string(inTree) != string(onDisk) {
				t.Fatalf("%q: %q in the tree, %q in the checkout", path, inTree, onDisk)
			}
		}
	})
}

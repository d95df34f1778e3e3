package gitsource_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// If this test fails after an update of the library for zlib, a request that is repeated with the
// new version of reprosign has another recipe than the first one.
func TestACommitAlwaysGivesTheSamePack(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	for i := range 30000 {
		fmt.Fprintln(&text, "line", i*i%9973)
	}
	r := gitsourcetest.New(t, hello)
	r.Commit(map[string]string{"a": text.String(), "b": text.String() + "a delta for git\n"})
	r.Tag("v1")
	first := fetch(t, r.Dir)
	data, err := os.ReadFile(first.paths()[0])
	testkit.Check(t, err)
	const golden = "64f55cb13785ae1379d7a97c9cf8c6756c8c3585759aad1ad1023091691cb7e4"
	if p := first.Packs[0]; p.SHA256.String() != golden || p.SHA256 != attest.SHA256(data) || p.Size != int64(len(data)) {
		t.Errorf("got %+v, want SHA-256 %s and %d bytes", p, golden, len(data))
	}

	r.Git("-c", "core.compression=1", "repack", "-adfq")
	downloaded := fetch(t, "git+"+bare(t, r)+"@v1")
	r.Git("replace", r.Git("rev-parse", "HEAD:README"), r.Git("rev-parse", "HEAD:a"))
	r.Commit(map[string]string{"later": ""})
	for _, again := range []fetched{downloaded, fetch(t, r.Dir+"@v1")} {
		if !reflect.DeepEqual(again.Packs, first.Packs) {
			t.Errorf("from %s: got %+v, want %+v", again.Repository, again.Packs, first.Packs)
		}
		if left, _ := os.ReadDir(again.dir); len(left) != 1 {
			t.Errorf("left %v, want only the pack", left)
		}
	}
}

func TestAMovedTagIsRefused(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, hello)
	r.Tag("v1")
	expected := gitsource.Options{Commit: r.Head()}
	_, err := tryFetch(t, r.Target("v1"), expected)
	testkit.Check(t, err)
	r.Commit(nil)
	r.Tag("v1")
	_, err = tryFetch(t, r.Target("v1"), expected)
	wantError(t, err, gitsource.ErrContradiction, "the tag was moved")
	if failure.StatusOf(err) != failure.Usage {
		t.Errorf("got status %d", failure.StatusOf(err))
	}
}

func TestACheckoutIsNamedByItsOriginAndPackedWithoutItsChanges(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, hello)
	_, err := tryFetch(t, r.Dir, gitsource.Options{})
	wantError(t, err, nil, "has no tag")
	clean, err := tryFetch(t, r.Dir, gitsource.Options{Untagged: true})
	testkit.Check(t, err)
	if clean.Tag != "" || clean.Dirty || clean.Repository != "hello" || clean.Name != "hello" {
		t.Errorf("got %+v", clean.Source)
	}

	r.Git("remote", "add", "origin", "https://ci:secret@example.org/team/greeter.git")
	r.Git("config", "protocol.https.allow", "never") // Fetch asks the origin about a lightweight tag
	r.Git("tag", "v1")
	writeFile(t, filepath.Join(r.Dir, "new"), "")
	dirty := fetch(t, r.Dir)
	if dirty.Tag != "v1" || !dirty.Dirty || dirty.Repository != "https://example.org/team/greeter.git" || dirty.Name != "greeter" ||
		!reflect.DeepEqual(dirty.Packs, clean.Packs) {
		t.Errorf("got %+v", dirty.Source)
	}
}

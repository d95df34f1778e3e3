package gitsource_test

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pinOf pins a revision, and the commits that further words name.
func pinOf(t *testing.T, url, revision string, words ...string) gitsource.Pin {
	t.Helper()
	m, err := gitsource.Clone(t.Context(), url, filepath.Join(t.TempDir(), "mirror"))
	testkit.Check(t, err)
	testkit.Check(t, m.Choose(t.Context(), revision))
	_, err = m.Include(t.Context(), words)
	testkit.Check(t, err)
	pin, err := m.Pin(t.Context())
	testkit.Check(t, err)
	data, err := pin.Encode()
	testkit.Check(t, err)
	return testkit.Must(gitsource.ParsePin(data))
}

// visible returns all references and objects that a rebuilder gets for a pin.
func visible(t *testing.T, pin gitsource.Pin) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "pinned")
	_, err := pin.Fetch(t.Context(), dir)
	testkit.Check(t, err)
	r := gitsourcetest.At(t, dir)
	return r.Git("show-ref", "--head") + "\n" + r.Git("cat-file", "--batch-all-objects", "--batch-check")
}

func TestABuildSeesNothingThatARepositoryGainsAfterItsPin(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"sha1", "sha256"} {
		r := gitsourcetest.New(t, map[string]string{"text": "1"}, "--object-format="+format)
		r.Git("tag", "nightly")
		r.Commit(map[string]string{"text": "2"})
		r.Tag("v2")
		fix := r.Commit(map[string]string{"text": "3"})
		unwanted := r.Commit(map[string]string{"text": "4"})
		pin := pinOf(t, r.Serve(), "v2", fix[:8], "prepare", "deadbeef")
		before := visible(t, pin)
		if !strings.Contains(before, fix) {
			t.Errorf("the named commit is missing:\n%s", before)
		}
		if strings.Contains(before, unwanted) {
			t.Errorf("a commit that nothing names is there:\n%s", before)
		}

		r.Git("tag", "--annotate", "--message=Late", "v2.0", "v2^{}")
		r.Git("tag", "--force", "nightly")
		r.Git("replace", fix, unwanted)
		r.Commit(map[string]string{"text": "5"})
		if after := visible(t, pin); after != before {
			t.Errorf("before:\n%s\nafter:\n%s", before, after)
		}
	}
}

func TestEachWayToNameACommitPinsIt(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{"text": "1"})
	r.Tag("v1")
	r.Git("branch", "stable")
	first, second := r.Head(), r.Commit(map[string]string{"text": "2"})
	url := r.Serve()
	for revision, want := range map[string]string{
		"v1":                     first + " main v1",
		"refs/tags/v1":           first + " main v1",
		r.Git("rev-parse", "v1"): first + " main ",
		first[:7]:                first + " main ",
		"refs/heads/stable":      first + " stable ",
		"HEAD":                   second + " main ",
	} {
		pin := pinOf(t, url, revision)
		if got := pin.Commit + " " + pin.Branch + " " + pin.Tag; got != want {
			t.Errorf("%s: got %q, want %q", revision, got, want)
		}
	}
}

func TestARepositoryThatHasMovedContradictsItsPin(t *testing.T) {
	t.Parallel()
	for want, change := range map[string][]string{
		"has moved":            {"tag", "--force", "v1"},
		"was deleted":          {"tag", "--delete", "v1"},
		"no longer has object": {"commit", "--amend", "--message=Rewritten"},
	} {
		r := gitsourcetest.New(t, map[string]string{"text": "1"})
		r.Tag("v1")
		pin := pinOf(t, r.Serve(), "v1", r.Commit(map[string]string{"text": "2"}))
		r.Git(change...)
		dir := t.TempDir()
		_, err := pin.Fetch(t.Context(), filepath.Join(dir, "pinned"))
		if !errors.Is(err, gitsource.ErrContradiction) {
			t.Fatalf("git %s: got %v", change, err)
		}
		if !strings.Contains(err.Error(), want) {
			t.Errorf("git %s: got %v, want …%s…", change, err, want)
		}
		if left := testkit.Must(os.ReadDir(dir)); len(left) > 0 {
			t.Errorf("git %s: %v is left", change, left)
		}
	}
}

func TestAMirrorIsDownloadedWithoutTheUsersPasswords(t *testing.T) {
	var sent atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			sent.Store(true)
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="private"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	home := t.TempDir()
	t.Setenv("HOME", home)
	testkit.Check(t, os.WriteFile(filepath.Join(home, ".netrc"), []byte("machine 127.0.0.1 login a password b\n"), 0o600))
	testkit.Check(t, os.WriteFile(filepath.Join(home, ".gitconfig"), []byte("[http]\nextraHeader = Authorization: b\n"), 0o600))
	if _, err := gitsource.Clone(t.Context(), server.URL+"/private", filepath.Join(home, "mirror")); err == nil {
		t.Error("the download has succeeded")
	}
	if sent.Load() {
		t.Error("the server got a password")
	}
}

var goodPin = `{"branch":"main","commit":"` + strings.Repeat("a", 40) + `","objects":[],"tag":"v1","tags":{"v1":"` + strings.Repeat("b", 40) + `"},"url":"https://example.org/x.git"}`

func TestAPinIsReadStrictly(t *testing.T) {
	t.Parallel()
	_, err := gitsource.ParsePin([]byte(goodPin))
	testkit.Check(t, err)
	for _, change := range [][2]string{
		{"https://example.org", "file://"},
		{"https://", "ssh://"},
		{"https://", "https://user:password@"},
		{`"main"`, `"--bare"`},
		{`"v1"`, `"v1\ndelete HEAD"`},
		{`"tag":"v1"`, `"tag":"v2"`},
		{`[]`, `["--all"]`},
		{`"aaa`, `"`},
		{`{"branch"`, `{ "branch"`},
	} {
		if _, err := gitsource.ParsePin([]byte(strings.ReplaceAll(goodPin, change[0], change[1]))); !errors.Is(err, gitsource.ErrMalformed) {
			t.Errorf("%q: got %v", change, err)
		}
	}
}

func FuzzParsePin(f *testing.F) {
	f.Add([]byte(goodPin))
	f.Fuzz(func(t *testing.T, data []byte) {
		pin, err := gitsource.ParsePin(data)
		if err != nil {
			return
		}
		if again := testkit.Must(pin.Encode()); !bytes.Equal(again, data) {
			t.Errorf("%q is encoded as %q", data, again)
		}
	})
}

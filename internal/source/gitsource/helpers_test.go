package gitsource_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) {
	// Fetch obeys the user's settings, and the tests' servers are on this machine.
	for name, value := range map[string]string{"GIT_CONFIG_GLOBAL": os.DevNull, "GIT_CONFIG_NOSYSTEM": "1", "GIT_ASKPASS": "", "no_proxy": "*"} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

var hello = map[string]string{"README": "hello\n", "bin/run": "#!/bin/sh\n", "bin.txt": "sorted before bin/ by git\n"}

// fetched is a fetched source and the directory that holds its packs.
type fetched struct {
	*gitsource.Source
	dir string
}

func (f fetched) paths() []string {
	var paths []string
	for _, p := range f.Packs {
		paths = append(paths, filepath.Join(f.dir, p.Name))
	}
	return paths
}

func tryFetch(t *testing.T, arg string, o gitsource.Options) (fetched, error) {
	t.Helper()
	target, err := gitsource.ParseTarget(arg)
	if err != nil {
		return fetched{}, err
	}
	f := fetched{dir: t.TempDir()}
	f.Source, err = gitsource.Fetch(t.Context(), target, f.dir, o)
	if err == nil {
		t.Cleanup(func() { f.Close() })
	}
	return f, err
}

func fetch(t *testing.T, arg string) fetched {
	t.Helper()
	f, err := tryFetch(t, arg, gitsource.Options{})
	testkit.Check(t, err)
	return f
}

func checkout(t *testing.T, tree *gitsource.Tree) *gitsourcetest.Repository {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "source")
	testkit.Check(t, tree.Checkout(t.Context(), dir))
	return gitsourcetest.At(t, dir)
}

// bare returns the URL of a bare copy, from which Fetch must download.
func bare(t *testing.T, r *gitsourcetest.Repository) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "hello.git")
	r.Git("clone", "--quiet", "--bare", "--template=", ".", dir)
	return "file://" + dir
}

// wantError fails the test unless err contains text and matches class. A nil class matches
// any error.
func wantError(t *testing.T, err, class error, text string) {
	t.Helper()
	if err == nil || class != nil && !errors.Is(err, class) || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want %v with %q", err, class, text)
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	testkit.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	testkit.Check(t, os.WriteFile(path, []byte(content), 0o755))
}

package backend_test

import (
	"archive/zip"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/mod/sumdb"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/mod/sumdb/note"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// smallToolchain serves a go1.23.4 of three files, and returns the settings for it with an empty cache.
func smallToolchain(t *testing.T) backend.GoDownloads {
	t.Helper()
	const version = "v0.0.1-go1.23.4.linux-" + runtime.GOARCH
	proxyDir := t.TempDir()
	zipPath := filepath.Join(proxyDir, "golang.org/toolchain/@v", version+".zip")
	testkit.Check(t, os.MkdirAll(filepath.Dir(zipPath), 0o755))
	file := testkit.Must(os.Create(zipPath))
	defer file.Close()
	z := zip.NewWriter(file)
	for _, name := range []string{"VERSION", "bin/go", "src/_go.mod"} {
		testkit.Must(io.WriteString(testkit.Must(z.Create("golang.org/toolchain@"+version+"/"+name)), name))
	}
	testkit.Check(t, z.Close())
	sum := testkit.Must(dirhash.HashZip(zipPath, dirhash.Hash1))

	signer, verifier, err := note.GenerateKey(rand.Reader, "sum.invalid")
	testkit.Check(t, err)
	server := httptest.NewServer(sumdb.NewServer(sumdb.NewTestServer(signer, func(path, version string) ([]byte, error) {
		return fmt.Appendf(nil, "%s %s %s\n", path, version, sum), nil
	})))
	t.Cleanup(server.Close)
	return backend.GoDownloads{Proxy: "file://" + proxyDir, SumDB: verifier + " " + server.URL, Dir: t.TempDir()}
}

// seenWithGo builds a Go module with a command, and returns what that command printed and the build's inputs.
func seenWithGo(t *testing.T, downloads backend.GoDownloads, command string) (string, backend.Inputs) {
	t.Helper()
	r := gitsourcetest.New(t, map[string]string{
		"go.mod":         "module example.org/hello\ngo 1.23\ntoolchain go1.23.4\n",
		project.FileName: "outputs: [seen]\ncommand: |\n  exec >seen; cd $GOROOT/..; " + command,
	})
	r.Tag("v1.2")
	g := planOf(t, r, "v1.2", project.Options{Source: "hello"})
	open := func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
		return os.Open(filepath.Join(g.uploads, s.Name))
	}
	s := newFixture(t)
	report := s.built(backend.Git(backend.GitConfig{Fetcher: backend.Fetcher{Open: open}, Go: downloads}), g.job())
	toolchain := slices.DeleteFunc(report.Inputs, func(in backend.Input) bool { return in.Sum == "" })
	return string(testkit.Must(os.ReadFile(filepath.Join(s.keep, "seen")))), toolchain
}

func TestABuildCannotChangeWhatTheNextSeesOfTheToolchain(t *testing.T) {
	t.Parallel()
	const (
		change = `chmod -R u+w root || true; echo changed >root/bin/go || true; mkdir root/new || true`
		// Owner and time are compared with a directory that each build gets anew.
		list = `find . -printf '%p %y %m %n\n' | sort; cat root/bin/go; find . ! -user $(stat -c %u proxy); find . -newer proxy; find proxy -newer root/bin/go`
	)
	downloads := smallToolchain(t)
	want, wantInputs := seenWithGo(t, downloads, list)
	seenWithGo(t, downloads, change)
	got, gotInputs := seenWithGo(t, downloads, list)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("files: %s", diff)
	}
	if !slices.Equal(gotInputs, wantInputs) {
		t.Errorf("inputs: got %v, want %v", gotInputs, wantInputs)
	}
}

func TestTheToolchainStaysUnpackedAfterABuild(t *testing.T) {
	t.Parallel()
	downloads := smallToolchain(t)
	seenWithGo(t, downloads, "true")
	if got := testkit.Must(filepath.Glob(downloads.Dir + "/*/bin/go")); len(got) != 1 {
		t.Errorf("the cache has the toolchains %q, want one", got)
	}
}

//go:build e2e

package backend_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/dirhash"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// withLocks is a release whose command must write out.txt.
func withLocks(t *testing.T, locks, command string, files map[string]string) tagged {
	t.Helper()
	files[project.FileName] += "locks: [" + locks + "]\noutputs: [out.txt]\ncommand: |\n  " + command
	return hello(t, files)
}

func (g tagged) mirrored(r *lockfiletest.Registry, downloads backend.GoDownloads) backend.Backend {
	open := func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
		return os.Open(filepath.Join(g.uploads, s.Name))
	}
	return backend.Git(backend.GitConfig{Fetcher: backend.Fetcher{Open: open}, Go: downloads, Mirrors: r.Mirrors})
}

func TestE2EWrongDigestOfALockedFileIsRefusedBeforeAnythingRuns(t *testing.T) {
	t.Parallel()
	r := lockfiletest.New(t)
	g := withLocks(t, "Cargo.lock", "touch out.txt", map[string]string{"Cargo.lock": "version = 3\n" + r.Crate("a", "1.0.0")})
	r.Put("/crates/a/1.0.0/download", "<html>")
	wantOutcome(t, newFixture(t).run(g.mirrored(r, backend.GoDownloads{}), g.job()), attest.FetchFailed, "a web page")

	r.Put("/crates/a/1.0.0/download", "other")
	cache := backend.GoDownloads{Dir: t.TempDir()}
	report := newFixture(t).run(g.mirrored(r, cache), g.job())
	wantOutcome(t, report, attest.BuildFailed, "Cargo.lock: line 2")
	if found := report.Environment[attest.EnvironmentFound]; !strings.HasPrefix(found, "Cargo.lock: line 2: a 1.0.0: the file has a different digest") || !report.Log.IsZero() {
		t.Errorf("stated %q, with the log %v", found, report.Log)
	}

	r.Crate("a", "1.0.0") // the mirror is repaired
	newFixture(t).built(g.mirrored(r, cache), g.job())
}

func TestE2EWrongSumOfAGoModuleIsRefused(t *testing.T) {
	t.Parallel()
	files, goProxy := lockedGo(t)
	files[project.FileName] = "go: false\n"
	files["server/go.sum"] = strings.Replace(files["server/go.sum"], strings.Fields(files["server/go.sum"])[2], "h1:"+strings.Repeat("A", 43)+"=", 1)
	g := withLocks(t, "server/go.sum", "touch out.txt", files)
	report := newFixture(t).run(g.mirrored(lockfiletest.New(t), backend.GoDownloads{Proxy: goProxy}), g.job())
	wantOutcome(t, report, attest.BuildFailed, "server/go.sum: line 1")
}

func TestE2EBuildWithItsOwnGoGetsOnlyTheLockedModules(t *testing.T) {
	t.Parallel()
	files, goProxy := lockedGo(t)
	files[project.FileName] = "go: false\n"
	g := withLocks(t, "server/go.sum", `test -z "$GOROOT"; ls "${GOPROXY#file://}/example.org/dep/@v/v1.0.0.zip" >out.txt`, files)
	newFixture(t).built(g.mirrored(lockfiletest.New(t), backend.GoDownloads{Proxy: goProxy}), g.job())
}

// lockedGo returns a tree with a nested module and a module file for a tool, and the proxy that has what they require.
func lockedGo(t *testing.T) (files map[string]string, goProxy string) {
	t.Helper()
	p := proxy{t, t.TempDir()}
	files = map[string]string{"server/main.go": "package main\nimport _ \"example.org/dep\"\nfunc main() {}"}
	for name, c := range map[string]struct{ module, source string }{
		"server/go":  {"example.org/dep", "package dep"},
		"tools/lint": {"example.org/lint", "package main\nfunc main() {}"},
	} {
		goMod := "module " + c.module + "\ngo 1.19\n"
		_, sum := p.add(c.module, "v1.0.0", map[string]string{"go.mod": goMod, "main.go": c.source})
		modSum, err := dirhash.Hash1([]string{"go.mod"}, func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(goMod)), nil })
		testkit.Check(t, err)
		files[name+".mod"] = "module example.org/server\ngo 1.19\nrequire " + c.module + " v1.0.0\n"
		files[name+".sum"] = fmt.Sprintf("%s v1.0.0 %s\n%[1]s v1.0.0/go.mod %[3]s\n", c.module, sum, modSum)
	}
	return files, "file://" + p.dir
}

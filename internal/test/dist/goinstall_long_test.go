//go:build long

package dist_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	version "golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const module = "github.com/reprosign/reprosign"

func TestLongGoInstallWorksWithoutTheSource(t *testing.T) {
	// A module proxy with this source as the only version; all other modules are in the cache.
	proxy, home := t.TempDir(), t.TempDir()
	at := filepath.Join(proxy, module, "@v")
	if err := os.MkdirAll(at, 0o755); err != nil {
		t.Fatal(err)
	}
	source := harness.SourceWithoutGit(t)
	archive, err := os.Create(filepath.Join(at, "v0.9.0.zip"))
	if err != nil {
		t.Fatal(err)
	}
	if err := zip.CreateFromDir(archive, version.Version{Path: module, Version: "v0.9.0"}, source); err != nil {
		t.Fatal(err)
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	harness.Succeed(t, at, nil, "sh", "-euc", `echo v0.9.0 >list; echo '{"Version":"v0.9.0"}' >v0.9.0.info; cp "$0/go.mod" v0.9.0.mod`, source)
	cache := strings.TrimSpace(harness.Succeed(t, "", nil, "go", "env", "GOMODCACHE"))
	harness.Succeed(t, home, []string{
		"GOPROXY=file://" + proxy + ",file://" + cache + "/cache/download", "GOSUMDB=off", "GOFLAGS=-modcacherw -trimpath", "GOBIN=" + home + "/bin", "GOMODCACHE=" + home + "/mod",
	}, "go", "install", harness.NoDebugger, module+"/cmd/...@latest")
	if err := os.RemoveAll(home + "/mod"); err != nil {
		t.Fatal(err)
	}
	for _, program := range mains(t) {
		if got, want := harness.Succeed(t, home, nil, home+"/bin/"+program, "--version"), program+" version v0.9.0\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := harness.Succeed(t, home, nil, home+"/bin/reprosign", "version", "-o", "json"); !strings.Contains(got, `"version": "v0.9.0"`) {
		t.Errorf("got %s", got)
	}
}

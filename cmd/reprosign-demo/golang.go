package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// The Go program that the demo releases. reprosign depends on its module, so after
// compiling the demo, the source of the first release is already in the module cache and
// needs no network.
const (
	goModule  = "github.com/cespare/xxhash/v2"
	goProgram = "xxhsum"

	goVersion      = "v2.3.0"
	goOtherVersion = "v2.2.0"
)

// goSums pin the source of each version, as go.sum does.
var goSums = map[string]string{
	goVersion:      "h1:UL815xU9SqsFlibzuggzjXhog7bL6oX9BbNZnL2UFvs=",
	goOtherVersion: "h1:DC2CZ1Ep5Y4k3ZQ899DldepgrayRUGE6BBZ/cd9Cj44=",
}

// Subdirectories of demo.shared, which all rebuilders may read.
const (
	goProxyDir   = "modules"
	goLibraryDir = "go-library"
)

func (d *demo) goReleases() []*release {
	rebuild := func(version, story string) *release {
		return &release{
			name: goProgram, suite: "go-programs", version: version, wantState: bus.StateSigned, backend: "golang", kinds: []string{packaging.Executable},
			maxDissent: 1, story: story, source: d.goSource,
		}
	}
	releases := []*release{rebuild(goVersion, "A real Go program, from "+goModule+". The rebuilder "+misconfigured+" is misconfigured: it strips\n"+
		"the program. The policy allows one dissent here. To save time, all four share one compiled standard library.")}
	if d.all {
		releases = append(releases, rebuild(goOtherVersion,
			"Another version. A file name belongs to the first file that was signed under it, so each version and\n"+
				"architecture has a name of its own."))
	}
	return releases
}

// findGo returns the path of the go binary in GOROOT. The go command in PATH may be a
// version manager's script, which would not work in a sandbox.
func findGo(ctx context.Context) (string, error) {
	root, err := commandOutput(ctx, "/", "go", "env", "GOROOT")
	if err != nil {
		return "", fmt.Errorf("looking for Go, which builds the first release (install it from https://go.dev/dl/): %w", err)
	}
	return filepath.Join(strings.TrimSpace(root), "bin", "go"), nil
}

// compileGoLibrary compiles the part of the standard library that the program imports, with the
// flags of the rebuilders. That is nearly all the work of a build.
func (d *demo) compileGoLibrary(ctx context.Context) error {
	cache := filepath.Join(d.workspace.cache, goLibraryDir)
	// Ignore the user's Go settings, because the rebuilders do not have them either.
	_, err := commandOutput(ctx, "/", "env", "-i", "GOENV=off", "CGO_ENABLED=0", "GOGC=400", "GOCACHE="+cache, "GOTMPDIR="+d.workspace.work,
		d.goCommand, "build", "-trimpath", "encoding/binary", "fmt")
	if err != nil {
		return err
	}
	return os.CopyFS(filepath.Join(d.shared, goLibraryDir), os.DirFS(cache))
}

// goWrapper is the format string of a script that serves as a rebuilder's go command. Its
// arguments are the directory of the compiled standard library, GOFLAGS, and the real
// command. The script skips copying the library for go install -n, which only downloads.
const goWrapper = `#!/bin/sh
set -e
if [ "$1" = install ] && [ "$2" != -n ]; then cp -R %s/. "$GOCACHE"; fi
GOFLAGS=%s exec %s "$@"
`

// installGoWrapper writes the go wrapper script for the named rebuilder into a directory
// that builds can read, and returns its path.
func (d *demo) installGoWrapper(name string) (string, error) {
	flags := ""
	if name == misconfigured {
		flags = "-ldflags=-s"
	}
	path := filepath.Join(d.shared, "go-"+name)
	script := fmt.Appendf(nil, goWrapper, words.ShellQuote(filepath.Join(d.shared, goLibraryDir)), flags, words.ShellQuote(d.goCommand))
	return path, os.WriteFile(path, script, publicDir)
}

// goSource downloads the module, checks it against goSums, and copies it to the rebuilders'
// module proxy. It returns the arguments that submit a recipe with the digest of the
// module's zip file.
func (d *demo) goSource(ctx context.Context, r *release) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	// goSums take the place of the checksum database, which would need the network.
	download := []string{"GONOSUMDB=" + goModule, d.goCommand, "mod", "download"}
	target := goModule + "@" + r.version
	// Download without -json first, because only then does go print why it fails.
	if _, err := commandOutput(ctx, d.shared, "env", append(download, target)...); err != nil {
		return nil, unavailableError("its source cannot be downloaded: " + lastLine(err.Error()))
	}
	out, err := commandOutput(ctx, d.shared, "env", append(download, "-json", target)...)
	if err != nil {
		return nil, err
	}
	var module struct{ Info, GoMod, Zip, Sum string }
	if err := json.Unmarshal([]byte(out), &module); err != nil {
		return nil, fmt.Errorf("reading the output of go about %s: %w", target, err)
	}
	if module.Sum != goSums[r.version] {
		return nil, fmt.Errorf("%s has the checksum %s, expected %s; check GOPROXY", target, module.Sum, goSums[r.version])
	}
	if err := d.serveModule(r.version, module.Info, module.GoMod, module.Zip); err != nil {
		return nil, err
	}
	zip, err := os.ReadFile(module.Zip)
	if err != nil {
		return nil, err
	}
	return d.recipeArgs(r, attest.Recipe{
		Backend:    r.backend,
		Parameters: map[string]string{"module": goModule, "version": r.version, "packages": goModule + "/" + goProgram, "names": "versioned"},
		Sources:    []attest.Source{{Name: r.version + ".zip", SHA256: attest.SHA256(zip), Size: int64(len(zip)), URLs: []string{}}},
	})
}

// serveModule adds the files of a version to the directory that is the rebuilders' GOPROXY.
func (d *demo) serveModule(version string, files ...string) error {
	dir := filepath.Join(d.shared, goProxyDir, goModule, "@v")
	if err := os.MkdirAll(dir, publicDir); err != nil {
		return err
	}
	for _, file := range files {
		if err := copyFile(file, filepath.Join(dir, filepath.Base(file))); err != nil {
			return err
		}
	}
	return writePublic(filepath.Join(dir, "list"), []byte(version+"\n"))
}

package lockfile_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

type sourceFiles = lockfiletest.Files

const (
	cargoWithoutDigest = "[[package]]\nname = 'a'\nversion = '1.0.0'\nsource = 'sparse+https://index.crates.io/'\n"
	cargoLock          = cargoWithoutDigest + "checksum = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'\n"
	goMod              = "module m\ngo 1.21\nrequire example.org/a v1.0.0\n"
	goSum              = "example.org/a v1.0.0 h1:AAAA\nexample.org/a v1.0.0/go.mod h1:AAAA\n"
	npmWithoutDigest   = `{"lockfileVersion": 3, "packages": {"node_modules/a": {"version": "1.0.0"}}}`
	sourceNPMLock      = `{"lockfileVersion": 3, "packages": {"node_modules/a": {"version": "1.0.0", "integrity": "sha1-qUqP5cyxm6YcTAhz05Hph5gvu9M="}}}`
)

func tarOf(tree sourceFiles) []byte {
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	if err := w.AddFS(lockfiletest.Tree(tree)); err != nil {
		panic(err)
	}
	return packed.Bytes()
}

// sourceOf returns the source s, which has these files.
func sourceOf(t *testing.T, tree sourceFiles) *lockfile.Sources {
	t.Helper()
	var s lockfile.Sources
	testkit.Check(t, s.AddTar(t.Context(), "s", func(_ context.Context, w io.Writer) error {
		_, err := w.Write(tarOf(tree))
		return err
	}))
	return &s
}

func TestTheLockFilesThatABuildUsesAreChosen(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		pkgbuild, installed string
		tree                sourceFiles
		want                string
		leftOut             int
	}{
		"at the top":               {pkgbuild: "cargo fetch --locked", tree: sourceFiles{"p/Cargo.lock": cargoLock, "p/tool/Cargo.lock": cargoLock}, want: "s/p/Cargo.lock"},
		"make runs the tool":       {pkgbuild: "make", installed: "go", tree: sourceFiles{"go.mod": goMod, "go.sum": goSum}, want: "s/go.sum"},
		"the tool is not there":    {pkgbuild: "make # cargo fetch", tree: sourceFiles{"Cargo.lock": cargoLock, "package-lock.json": "?"}},
		"nearest to the top":       {pkgbuild: "npm ci", tree: sourceFiles{"p/ui/package-lock.json": sourceNPMLock, "p/a/b/package-lock.json": "?"}, want: "s/p/ui/package-lock.json"},
		"in a mentioned directory": {pkgbuild: `cd "$pkgname/ui"; npm ci`, tree: sourceFiles{"package-lock.json": sourceNPMLock, "ui/package-lock.json": sourceNPMLock}, want: "s/package-lock.json s/ui/package-lock.json"},
		"tests and examples":       {pkgbuild: "cargo build; rm -r tests examples", tree: sourceFiles{"Cargo.lock": cargoLock, "tests/Cargo.lock": "?", "examples/a/Cargo.lock": "?"}, want: "s/Cargo.lock"},
		"a project named test":     {pkgbuild: "cargo build", tree: sourceFiles{"test/Cargo.lock": cargoLock}, want: "s/test/Cargo.lock"},
		"a second one is broken":   {pkgbuild: "cargo build; cp -r doc x", tree: sourceFiles{"Cargo.lock": cargoLock, "doc/Cargo.lock": cargoWithoutDigest}, want: "s/Cargo.lock", leftOut: 1},
		"broken, perhaps not used": {pkgbuild: "make", installed: "npm", tree: sourceFiles{"package-lock.json": npmWithoutDigest}, leftOut: 1},
		"no dependencies":          {pkgbuild: "go mod download", tree: sourceFiles{"go.mod": "module m\n"}},
		"vendored crates":          {pkgbuild: "cargo build", tree: sourceFiles{"Cargo.lock": "?", "vendor/a/.cargo-checksum.json": "{}"}},
		"vendored modules":         {pkgbuild: "go build", tree: sourceFiles{"README": "", "src/go.mod": goMod, "src/vendor/modules.txt": "#"}},
		"vendored, but not used":   {pkgbuild: "GOFLAGS=-mod=readonly go build", tree: sourceFiles{"go.mod": goMod, "go.sum": goSum, "vendor/modules.txt": "#"}, want: "s/go.sum"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			choice, err := sourceOf(t, test.tree).Choose(lockfile.PKGBUILD{PKGBUILD: test.pkgbuild, Installed: []string{test.installed}})
			testkit.Check(t, err)
			if got := strings.Join(choice.Names, " "); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if len(choice.LeftOut) != test.leftOut {
				t.Errorf("left out %v, want %d", choice.LeftOut, test.leftOut)
			}
		})
	}
}

func TestABuildWhoseDependenciesAreNotLockedIsRefused(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		pkgbuild string
		tree     sourceFiles
		want     string
	}{
		{"cargo fetch", sourceFiles{"Cargo.lock": cargoWithoutDigest, "examples/Cargo.lock": cargoLock}, "s/Cargo.lock: line 1: a has no valid checksum"},
		{"cargo fetch", sourceFiles{"Cargo.toml": "[package]"}, "no source has a Cargo.lock"},
		{"npm ci", sourceFiles{"package-lock.json": npmWithoutDigest}, "a has no valid integrity"},
		{"go build", sourceFiles{"go.mod": goMod}, "s/go.sum has no line for"},
	} {
		_, err := sourceOf(t, test.tree).Choose(lockfile.PKGBUILD{PKGBUILD: test.pkgbuild})
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

func TestLockFilesBeyondTheLimitAreLeftOut(t *testing.T) {
	t.Parallel()
	tree := sourceFiles{}
	for i := range lockfile.MaxPKGBUILDLocks + 1 {
		tree[fmt.Sprint(i, "/Cargo.lock")] = cargoLock
	}
	choice, err := sourceOf(t, tree).Choose(lockfile.PKGBUILD{PKGBUILD: "cargo fetch"})
	testkit.Check(t, err, lockfile.CheckNames(choice.Names))
	if len(choice.LeftOut) != 1 {
		t.Errorf("left out %v, want one", choice.LeftOut)
	}
}

func TestLockFilesAreFoundInEachKindOfSource(t *testing.T) {
	t.Parallel()
	tree := sourceFiles{"p/Cargo.lock": cargoLock}
	var zipped bytes.Buffer
	z := zip.NewWriter(&zipped)
	testkit.Check(t, z.AddFS(lockfiletest.Tree(tree)), z.Close())
	contents := map[string][]byte{"tar/p": tarOf(tree), "zip/p": zipped.Bytes(), "p-1.0-Cargo.lock": []byte(cargoLock)}
	for _, program := range []string{"gzip", "bzip2", "xz", "zstd"} {
		compress := exec.CommandContext(t.Context(), program)
		compress.Stdin = bytes.NewReader(tarOf(tree))
		contents[program+"/p"] = testkit.Must(compress.Output())
	}
	for dir, content := range contents {
		file := filepath.Join(t.TempDir(), "source")
		var s lockfile.Sources
		testkit.Check(t, os.WriteFile(file, content, 0o600), s.AddFile(t.Context(), lockfile.SourceOf(dir), file))
		choice, err := s.Choose(lockfile.PKGBUILD{PKGBUILD: "cargo fetch"})
		testkit.Check(t, err)
		if got := strings.Join(choice.Names, " "); got != dir+"/Cargo.lock" {
			t.Errorf("got %q in %s", got, dir)
		}
	}
}

func FuzzRebuildersCanReadWhatAPublisherChooses(f *testing.F) {
	f.Add(tarOf(sourceFiles{"p/Cargo.lock": cargoLock, "p/go.mod": goMod, "p/go.sum": goSum, "p/ui/package-lock.json": sourceNPMLock}))
	f.Add([]byte("PK\x03\x04"))
	f.Fuzz(func(t *testing.T, content []byte) {
		file := filepath.Join(t.TempDir(), "source")
		testkit.Check(t, os.WriteFile(file, content, 0o600))
		var s lockfile.Sources
		_ = s.AddFile(t.Context(), "s", file) // a publisher only warns of it
		choice, err := s.Choose(lockfile.PKGBUILD{Installed: []string{"rust", "go", "npm"}})
		testkit.Check(t, err, lockfile.CheckNames(choice.Names))
		_, err = s.Read(choice.Names)
		testkit.Check(t, err)
	})
}

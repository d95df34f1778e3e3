package pacmantest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// PKGBUILD is the build file of the package sesame.
const PKGBUILD = "pkgname=sesame\n"

// Sesame returns an archive that has published sesame 1:2.0-1, and a configuration for it.
// Packaging is a directory with the PKGBUILD and its files.
func Sesame(t *testing.T) (*Repository, archive.Config) {
	t.Helper()
	r := New(t, t.TempDir())
	r.List(
		r.Pack("gcc", "15.1-1", "x86_64"), r.Pack("filesystem", "2026-1", "any"),
		r.Devtools("1:1.3-1", "CFLAGS=-O2", "RUSTFLAGS=-g", Text("usr/share/devtools/makepkg.conf.d/aarch64.conf", "CFLAGS=-O1")),
		r.Pack("sesame", "1:2.0-1", "x86_64", Text(".BUILDINFO", BuildInfo("gcc-15.1-1-x86_64", "filesystem-2026-1-any"))),
	)
	dir := t.TempDir()
	for name, content := range map[string]string{
		"PKGBUILD":  PKGBUILD,
		"fix.patch": "a patch",
		".SRCINFO":  SrcInfo("source = fix.patch", "sha256sums = "+attest.SHA256([]byte("a patch")).String()),
	} {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	return r, archive.Config{Archives: []policy.Archive{r.Archive}, Keyring: r.KeyringFile(), Cache: t.TempDir(), Packaging: dir}
}

// SrcInfo returns the .SRCINFO of sesame, with lines added to its pkgbase section.
func SrcInfo(lines ...string) string {
	return "pkgbase = sesame\n\tpkgver = 2.0\n\tpkgrel = 1\n\tepoch = 1\n\tarch = x86_64\n\t" + strings.Join(lines, "\n\t") + "\n\npkgname = sesame\n"
}

// BuildInfo returns the .BUILDINFO of sesame, with installed packages such as
// gcc-15.1-1-x86_64.
func BuildInfo(installed ...string) string {
	return "format = 2\npkgname = sesame\npkgbase = sesame\npkgver = 1:2.0-1\npkgarch = x86_64\npkgbuild_sha256sum = " + attest.SHA256([]byte(PKGBUILD)).String() +
		"\npackager = A Person <person@example.org>\nbuilddate = 1700000000\nbuilddir = /build\nstartdir = /startdir\nbuildtool = devtools\nbuildtoolver = 1:1.3-1-any\n" +
		"buildenv = check\nbuildenv = !sign\noptions = strip\ninstalled = " + strings.Join(installed, "\ninstalled = ") + "\n"
}

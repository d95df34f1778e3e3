package formats_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
)

func TestPackageURLsAreReadAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	for s, want := range map[string]archive.Target{
		"pkg:deb/debian/libpng1.6@1.6.39-2+deb12u5":         {Format: policy.IndexApt, Name: "libpng1.6", Version: "1.6.39-2+deb12u5"},
		"pkg:deb/debian/g%2B%2B@4%3A14.2.0-1%2Bb1?arch=all": {Format: policy.IndexApt, Name: "g++", Version: "4:14.2.0-1+b1", Architecture: "all"},
		"pkg:deb/debian/hello":                              {Format: policy.IndexApt, Name: "hello"},
		"pkg:alpm/arch/pacman@6.0.1-1?arch=x86_64":          {Format: policy.IndexPacman, Name: "pacman", Version: "6.0.1-1", Architecture: "x86_64"},
	} {
		if got, err := archive.ParsePackageURL(s); err != nil || got.Format != want.Format || got.Name != want.Name || got.Version != want.Version || got.Architecture != want.Architecture {
			t.Errorf("%s: got %+v, %v", s, got, err)
		}
	}
}

// localTargets returns a .buildinfo and a directory with a PKGBUILD.
func localTargets(t *testing.T) (buildInfo, dir string) {
	t.Helper()
	text := "Source: foo\nVersion: 1\nArchitecture: amd64\nBuild-Architecture: amd64\nBuild-Date: Thu, 01 Jan 1970 00:00:00 +0000\n" +
		"Installed-Build-Depends: gcc (= 1)\nChecksums-Sha256:\n " + attest.SHA256(nil).String() + " 1 foo_1_amd64.deb\n"
	dir = t.TempDir()
	buildInfo = filepath.Join(dir, "foo.buildinfo")
	for _, file := range []string{buildInfo, filepath.Join(dir, "PKGBUILD")} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return buildInfo, dir
}

func TestATargetSaysItsFormatMachineAndPackages(t *testing.T) {
	t.Parallel()
	buildInfo, dir := localTargets(t)
	for _, c := range []struct{ arg, machine, want string }{
		{"pkg:deb/debian/foo?arch=s390x", "", "apt s390x any"},
		{"pkg:deb/debian/foo?arch=amd64", "x86_64", "apt x86_64 any"},
		{"pkg:deb/debian/foo?arch=all", "arm64", "apt arm64 all"},
		{"pkg:deb/debian/foo?arch=source", "arm64", "apt arm64 "},
		{buildInfo, "", "apt amd64 "},
		{"pkg:alpm/arch/foo?arch=x86_64", "", "pacman  "},
		{dir, "arm64", "pacman arm64 "},
	} {
		target, err := formats.ParseTarget(c.arg, c.machine, archive.Build{})
		if got := string(target.Format) + " " + target.Machine + " " + string(target.Build.Packages); err != nil || got != c.want || !formats.IsTarget(c.arg) {
			t.Errorf("%s: got %q, %v; want %q", c.arg, got, err, c.want)
		}
	}
	if formats.IsTarget(t.TempDir()) || formats.IsTarget("hello.dsc") {
		t.Error("an empty directory or a .dsc is taken for a target")
	}
}

func TestInvalidTargetsAreUsageErrors(t *testing.T) {
	t.Parallel()
	buildInfo, dir := localTargets(t)
	for arg, why := range map[string]string{
		"pkg:deb/hello@1": "one vendor", "pkg:deb/debian/@1": "missing name", "pkg:deb/debian/x@%zz": "invalid URL escape",
		"pkg:deb/debian/x?vers=1": "qualifier vers", "pkg:rpm/fedora/x": `type "rpm"`, "pkg:deb/debian/x?arch=arm64": "--arch is amd64",
		buildInfo: "--build is for a .dsc", dir: "are for Debian packages", "hello.dsc": "not a package URL",
	} {
		_, err := formats.ParseTarget(arg, "amd64", archive.Build{Packages: archive.Together})
		if failure.StatusOf(err) != failure.Usage || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: got %v, want …%s…", arg, err, why)
		}
	}
}

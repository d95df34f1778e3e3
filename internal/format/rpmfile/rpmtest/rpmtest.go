// Package rpmtest builds and checks rpm packages for tests, with the installed rpm.
package rpmtest

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const spec = `Name: %s
Version: %s
Release: %s
Summary: Greets
License: Apache-2.0
BuildArch: noarch
%%description
%%install
mkdir -p %%{buildroot}/usr/share
echo hello >%%{buildroot}/usr/share/%%{name}
%%files
/usr/share/%%{name}
`

// Build returns the unsigned packages NAME-VERSION-1.noarch.rpm and NAME-VERSION-1.src.rpm.
// version may include a release number to use instead of 1, as in 2.10-3.
func Build(t testing.TB, name, version string) (binary, source []byte) {
	t.Helper()
	dir := t.TempDir()
	version, release, _ := strings.Cut(version, "-")
	release = cmp.Or(release, "1")
	write(t, dir, "package.spec", fmt.Appendf(nil, spec, name, version, release))
	err := run(t, dir, "rpmbuild", "-ba", "--target", "noarch", "--define", "_topdir "+dir, "--define", "_buildhost example.org",
		"--define", "__os_install_post %{nil}", filepath.Join(dir, "package.spec"))
	testkit.Check(t, err)
	file := name + "-" + version + "-" + release
	return read(t, dir, "RPMS/noarch/"+file+".noarch.rpm"), read(t, dir, "SRPMS/"+file+".src.rpm")
}

// Check returns an error unless rpmkeys finds the package intact and signed by the armored certificate.
func Check(t testing.TB, certificate, pkg []byte) error {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, run(t, dir, "rpmkeys", "--import", write(t, dir, "certificate.asc", certificate)))
	return run(t, dir, "rpmkeys", "--define", "_pkgverify_level all", "-Kv", write(t, dir, "package.rpm", pkg))
}

// run runs an rpm program with its database and home directory in dir, isolated from the
// user's settings.
func run(t testing.TB, dir, program string, args ...string) error {
	var out strings.Builder
	tool := process.Tool{
		Program: program, Args: append([]string{"--dbpath", filepath.Join(dir, "db")}, args...),
		Env: []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH")}, Streams: process.Streams{Stdout: &out, Stderr: &out},
	}
	if err := tool.Run(t.Context()); err != nil {
		return fmt.Errorf("%s (package rpm): %w\n%s", program, err, &out)
	}
	return nil
}

func write(t testing.TB, dir, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	testkit.Check(t, os.WriteFile(path, data, 0o600))
	return path
}

func read(t testing.TB, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	testkit.Check(t, err)
	return data
}

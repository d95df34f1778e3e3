package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// tool runs a program with the publisher's settings; hooks find reprosign in the PATH.
func (p *publisherFixture) tool(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = p.dir, append(append(os.Environ(), "LC_ALL=C", "HOME="+p.dir), p.environ...)
	out, err := cmd.CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		t.Fatalf("%v: .ci/setup test installs it", err)
	}
	return string(out), err
}

func (p *publisherFixture) mustTool(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := p.tool(t, name, args...); err != nil {
		t.Fatalf("%s %s: %v:\n%s", filepath.Base(name), strings.Join(args, " "), err, out)
	}
}

func hookPath(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(testkit.Input("../../deploy/hooks/" + name))
	testkit.Check(t, err)
	return path
}

// deb builds a minimal Debian package in the publisher's directory and returns its path.
func (p *publisherFixture) deb(t *testing.T, name string) string {
	t.Helper()
	write(t, filepath.Join(p.dir, name, "DEBIAN/control"), fmt.Appendf(nil,
		"Package: %s\nVersion: 1\nArchitecture: amd64\nSection: misc\nPriority: optional\nMaintainer: A Person <person@example.org>\nDescription: %[1]s\n", name), nil)
	p.mustTool(t, "dpkg-deb", "-Zgzip", "--build", name, name+"_1_amd64.deb")
	return filepath.Join(p.dir, name+"_1_amd64.deb")
}

// wantSignedSuite verifies the signed apt index in the directory suite against its
// evidence, and checks that it lists exactly the packages in names.
func (p *publisherFixture) wantSignedSuite(t *testing.T, suite string, names ...string) {
	t.Helper()
	in := func(name string) string { return filepath.Join(suite, name) }
	p.run(t, failure.OK, "verify", in("InRelease"), in("InRelease.evidence.json"), "--signature", in("Release.gpg"))
	p.run(t, failure.OK, "verify", in("Release"), in("InRelease.evidence.json"))
	if _, err := signindex.Read(in("Release")); err != nil {
		t.Fatal(err)
	}
	list := string(read(t, in("main/binary-amd64/Packages")))
	for _, name := range names {
		if !strings.Contains(list, "Package: "+name+"\n") {
			t.Errorf("%s is not listed:\n%s", name, list)
		}
	}
	if n := strings.Count(list, "Package: "); n != len(names) {
		t.Errorf("%d packages listed, want %q", n, names)
	}
}

// pacmanPackage copies the test package source, which makepkg built, into dir under the
// given name. It returns the path of the copy.
func pacmanPackage(t *testing.T, dir, source, name string) string {
	t.Helper()
	path := filepath.Join(dir, name+".pkg.tar.zst")
	write(t, path, read(t, "../../attest/packaging/testdata/"+source+".pkg.tar.zst"), nil)
	return path
}

// dbUpdate is a script template that imitates how Arch's dbscripts call the hook: it reads
// the settings, defines its own function, and ignores the exit status of that function and
// of the tool.
const dbUpdate = `FTP_BASE=$PWD DBEXT=.db.tar.gz
%s
arch_repo_modify() {
	pushd "$FTP_BASE/$2/os/$3" >/dev/null
	%s -q "$FTP_BASE/$2/os/$3/$2$DBEXT" "${@:4}" || echo failed
	popd >/dev/null
	REPO_MODIFIED=1
}
%s
arch_repo_modify add core x86_64 "$@"
echo "went on, modified: $REPO_MODIFIED"`

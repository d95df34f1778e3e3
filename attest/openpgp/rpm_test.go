package openpgp_test

import (
	"path/filepath"
	"testing"
)

// rpmFixture is a directory with a built package and an empty rpm keyring. A script stands
// in for gpg: it saves the data to be signed in the file "header", and gives rpmsign the
// signature that the test has put in the file "signature".
type rpmFixture struct {
	dir, pkg string
}

// run runs one of rpm's programs with the fixture's keyring and signing script.
func (h *rpmFixture) run(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	return tool(t, "rpm", h.dir, name, append([]string{
		"--dbpath", filepath.Join(h.dir, "keys"), "--define", "_topdir " + h.dir, "--define", "_gpg_name somebody",
		"--define", "__gpg_sign_cmd /bin/sh sh " + filepath.Join(h.dir, "sign") + " %{__plaintext_filename} %{__signature_filename}",
	}, args...)...)
}

func newRPMFixture(t *testing.T) *rpmFixture {
	t.Helper()
	h := &rpmFixture{dir: t.TempDir()}
	t.Setenv("HOME", h.dir) // with no settings of the person who runs the test
	spec := write(t, filepath.Join(h.dir, "hello.spec"), []byte(`Name: hello
Version: 1
Release: 1
Summary: Nothing
License: None
BuildArch: noarch
%description
Nothing.
%files
`))
	write(t, filepath.Join(h.dir, "sign"), []byte(`cat "$1" >`+h.path("header")+` && cp `+h.path("signature")+` "$2"
`))
	if out, err := h.run(t, "rpmbuild", "-bb", "--target", "noarch", spec); err != nil {
		t.Fatalf("rpmbuild: %v\n%s", err, out)
	}
	h.pkg = h.path("RPMS/noarch/hello-1-1.noarch.rpm")
	return h
}

func (h *rpmFixture) path(name string) string { return filepath.Join(h.dir, name) }

// checkSignature verifies pkg with rpmkeys, which is configured to require a signature.
func (h *rpmFixture) checkSignature(t *testing.T, pkg string) (string, error) {
	t.Helper()
	return h.run(t, "rpmkeys", "--define", "_pkgverify_level signature", "--checksig", "--verbose", pkg)
}

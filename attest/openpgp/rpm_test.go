package openpgp_test

import (
	"path/filepath"
	"testing"
)

// rpmFixture is a directory with a package, an empty key ring, and in the place of
// gpg a script that hands rpmsign a signature which was made elsewhere.
type rpmFixture struct {
	dir, pkg string
}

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

// checkSignature has rpm judge a package that must be signed.
func (h *rpmFixture) checkSignature(t *testing.T, pkg string) (string, error) {
	t.Helper()
	return h.run(t, "rpmkeys", "--define", "_pkgverify_level signature", "--checksig", "--verbose", pkg)
}

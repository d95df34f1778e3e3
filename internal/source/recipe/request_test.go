package recipe

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// sourcePackage writes a source package for one architecture, and returns the path of its .dsc.
func sourcePackage(t *testing.T) string {
	t.Helper()
	dir, tar := t.TempDir(), []byte("tar")
	dsc := fmt.Appendf(nil, "Format: 3.0 (native)\nSource: hello\nArchitecture: hurd-i386\nVersion: 1:2\nChecksums-Sha256:\n %v 3 hello_2.tar.xz\n", attest.SHA256(tar))
	path := filepath.Join(dir, "hello_2.dsc")
	if err := errors.Join(os.WriteFile(path, dsc, 0o600), os.WriteFile(filepath.Join(dir, "hello_2.tar.xz"), tar, 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestARequestIsCompletedFromItsDSC(t *testing.T) {
	t.Parallel()
	var r attest.Request
	if err := Load(&r, sourcePackage(t), DebianOptions{URLBase: "https://example.org/h/hello_2.dsc"}); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(r.Source, " ", r.Version, " ", r.Architecture, " ", r.Recipe.Sources[1].URLs)
	if want := "hello 1:2 hurd-i386 [https://example.org/h/hello_2.tar.xz]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestARequestMustNotContradictItsDSC(t *testing.T) {
	t.Parallel()
	for flag, r := range map[string]attest.Request{"--source": {Source: "other"}, "--version": {Version: "2"}, "--arch": {Architecture: "amd64"}} {
		if err := Load(&r, sourcePackage(t), DebianOptions{}); err == nil || !strings.HasPrefix(err.Error(), flag+" is ") {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

//go:build image

package image_test

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var keptBuilds = flag.String("image.dir", "", "directory in which keys and images stay for the next run")

const page = "operate/signer-host.md"

// buildImages returns a directory with the holders' keys, and the versions 1 and 2 below image.
func buildImages(t *testing.T, programs string) string {
	t.Helper()
	dir := cmp.Or(*keptBuilds, t.TempDir())
	if osfile.Exists(filepath.Join(dir, "image", "2")) {
		return dir
	}
	build(t, dir, "PATH="+programs+`:$PATH
for who in first second third; do age-keygen -o $who.key; age-keygen -y $who.key >$who.pub; done
`+harness.Block(t, page+"#build-the-image", "builder")+`
for who in first third; do reprosign share decrypt boot.sealed --identity $who.key --out $who.boot; done
`+harness.Block(t, page+"#update", "builder"))
	return dir
}

// build runs a script in a directory that stands for a checkout.
func build(t *testing.T, dir, script string) {
	t.Helper()
	testkit.Check(t, os.MkdirAll(dir, 0o700))
	for _, name := range []string{"Makefile", ".ci"} {
		testkit.Check(t, os.Symlink(testkit.Path(name), filepath.Join(dir, name)))
	}
	harness.Succeed(t, dir, nil, "sh", "-ec", script)
}

// wantReproducible builds version 1 again, as somebody else would.
func wantReproducible(t *testing.T, built string) {
	t.Helper()
	build(t, t.TempDir(), "first="+built+`/image/1
umask 077
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=other -keyout other.key -out other.crt
TZ=Asia/Tokyo make image KEY=other.key CERTIFICATE=other.crt PACKAGE_LIST=$first/packages.txt
diff $first/roothash image/1/roothash`)
}

//go:build long

package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// debianPackage builds hello 1.0 as its maintainer would, with what the command $1 prints as its only file.
const debianPackage = `mkdir -p hello-1.0/debian/source && cd hello-1.0
echo "$1" >content.sh
echo '3.0 (native)' >debian/source/format
printf 'hello (1.0) trixie; urgency=medium\n\n  * First.\n\n -- A <a@example.org>  Wed, 01 Jan 2020 12:00:00 +0000\n' >debian/changelog
printf 'Source: hello\nMaintainer: A <a@example.org>\nRules-Requires-Root: no\n\nPackage: hello\nArchitecture: all\nDescription: greets\n' >debian/control
cat >debian/rules <<'END'
#!/usr/bin/make -f
build build-arch build-indep binary-arch clean:
binary binary-indep:
	install -d -m 755 debian/tmp debian/tmp/DEBIAN
	sh content.sh >debian/tmp/content
	chmod 644 debian/tmp/content
	dpkg-gencontrol -DInstalled-Size=1
	dpkg-deb --root-owner-group --build debian/tmp ..
END
chmod +x debian/rules
umask 022
dpkg-buildpackage -us -uc
mkdir ../planted && touch debian/tmp/planted
dpkg-deb --root-owner-group --build debian/tmp ../planted
`

func TestLongBuildComparesTheBuildsOfADSCWithTheShippedPackage(t *testing.T) {
	t.Parallel()
	const deb = "hello_1.0_all.deb"
	maintain := func(content string) (dir, dsc string) {
		dir = t.TempDir()
		script := exec.CommandContext(t.Context(), "sh", "-ec", debianPackage, "sh", content)
		script.Dir = dir
		if out, err := script.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return dir, filepath.Join(dir, "hello_1.0.dsc")
	}
	build := func(args ...string) localBuild { return buildLocally(t.Context(), t, io.Discard, args...) }

	dir, dsc := maintain("echo hello")
	out := t.TempDir()
	build(dsc, "--compare", filepath.Join(dir, deb), "--out", out).expect(t, failure.OK, "hello 1.0 from hello_1.0.dsc", "same: ")
	testkit.Must(os.Stat(filepath.Join(out, deb)))
	build("--compare", filepath.Join(dir, "planted", deb), dsc).expect(t, failure.Refused, "1 added, 0 missing, 0 changed")
	build(dsc, "--rules", "2").expect(t, failure.Usage, "are for a project in Git")
	build(gitsourcetest.New(t, map[string]string{"README": ""}).Dir, "--build", "all").expect(t, failure.Usage, "are for a .dsc")
	testkit.Check(t, os.Remove(filepath.Join(dir, "hello_1.0.tar.xz")))
	build(dsc).expect(t, failure.Usage, "hello_1.0.tar.xz is not in the same directory")

	_, dsc = maintain("date +%s.%N")
	build(dsc).expect(t, failure.Refused, "the two builds differ in 1 file")
}

//go:build image

package image_test

import (
	"flag"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var builds = flag.String("image.dir", "", "directory in which keys and images stay for the next run")

const page = "operate/signer-host.md"

func TestMain(m *testing.M) {
	flag.Parse()
	if *builds != "" {
		m.Run()
		return
	}
	dir, err := os.MkdirTemp("", "reprosign-image-")
	if err != nil {
		log.Fatal(err)
	}
	*builds = dir
	m.Run()
	if err := os.RemoveAll(dir); err != nil {
		log.Fatal(err)
	}
}

// signedImages returns a directory with the holders' keys, and the versions 1 and 2 below image. All tests share it.
func signedImages(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(*builds, "current")
	if osfile.Exists(filepath.Join(dir, "image", "2", "signer.raw")) {
		return dir
	}
	testkit.Check(t, os.RemoveAll(dir))
	harness.BuildPrograms(t, filepath.Join(*builds, "bin"))
	const first, update = page + "#sign-the-image", page + "#update"
	build(t, dir, strings.Join([]string{
		"for who in first second third; do age-keygen -o $who.key; age-keygen -y $who.key >$who.pub; done",
		harness.Block(t, page+"#build-the-image", "builder"),
		"ROOT_HASH=$(cat image/1/roothash)",
		harness.Block(t, first, "checker"),
		harness.Block(t, first, "signing"),
		"for holder in first second third; do " + harness.Block(t, first, "holder") + "done",
		"export EXTRA_PACKAGES='ethtool pciutils'",
		harness.Block(t, update, "builder"),
		"ROOT_HASH=$(cat image/2/roothash)",
		harness.Block(t, update, "checker"),
		"MACHINE=$(age-keygen -y $memory/machine.key)",
		"for holder in first third; do " + harness.Block(t, update, "holder") + "done",
		harness.Block(t, update, "signing"),
	}, "\n"))
	return dir
}

// unsealKey is the beginning of a script that signs with the Secure Boot key of the directory $built.
const unsealKey = `for who in first third; do reprosign share decrypt $built/boot.sealed --identity $built/$who.key; done |
	reprosign unseal $built/boot.sealed --share - --out boot.key
export KEY=boot.key CERTIFICATE=$built/boot.crt
`

// imageWithLargeSectors signs version 1 again, for a disk with sectors of 4,096 bytes.
func imageWithLargeSectors(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	build(t, dir, "built="+signedImages(t)+"\n"+unsealKey+`mkdir -p image/1
ln -s $built/image/1/unsigned image/1/
make sign-image SECTOR_SIZE=4096 ROOT_HASH=$(cat $built/image/1/roothash)`)
	return filepath.Join(dir, "image", "1", "signer.raw")
}

// releasedImage returns the source of the last release, with its programs and its version 1.
func releasedImage(t *testing.T) string {
	t.Helper()
	built := signedImages(t)
	dir := filepath.Join(*builds, lastRelease)
	if osfile.Exists(filepath.Join(dir, "image", "1", "signer.raw")) {
		return dir
	}
	testkit.Check(t, os.RemoveAll(dir))
	exports := unpackLastRelease(t, dir)
	run(t, dir, exports+"built="+built+"\n"+unsealKey+"make static image")
	return dir
}

// build runs a script in a directory that stands for a checkout.
func build(t *testing.T, dir, script string) {
	t.Helper()
	testkit.Check(t, os.MkdirAll(dir, 0o700))
	for _, name := range []string{"Makefile", ".ci"} {
		testkit.Check(t, os.Symlink(testkit.Path(name), filepath.Join(dir, name)))
	}
	run(t, dir, script)
}

func run(t *testing.T, dir, script string) {
	t.Helper()
	harness.Succeed(t, dir, nil, "sh", "-ec", "PATH="+filepath.Join(*builds, "bin")+":$PATH\n"+script)
}

// wantReproducible builds version 1 again, as a holder would.
func wantReproducible(t *testing.T) {
	build(t, t.TempDir(), "first="+signedImages(t)+`/image/1
umask 077
TZ=Asia/Tokyo make image PACKAGE_LIST=$first/packages.txt
diff $first/roothash image/1/roothash`)
}

func TestImageContainsMicrocodeAndTheOperatorsPackages(t *testing.T) {
	dir := filepath.Join(signedImages(t), "image", "2")
	for file, texts := range map[string][]string{
		"packages.txt":          {"ethtool=", "pciutils=", "firmware-bnx2x="},
		"unsigned/image.initrd": {"kernel/x86/microcode/GenuineIntel.bin", "kernel/x86/microcode/AuthenticAMD.bin"},
	} {
		content := string(testkit.Must(os.ReadFile(filepath.Join(dir, file))))
		for _, text := range texts {
			if !strings.Contains(content, text) {
				t.Errorf("%s lacks %s", file, text)
			}
		}
	}
}

func TestImageIsNotSignedIfTheBuildMachineHasChangedIt(t *testing.T) {
	built := signedImages(t)
	for name, c := range map[string]struct{ change, reason string }{
		"root":    {"echo changed | dd of=image/1/unsigned/image.root.raw bs=4096 seek=100 conv=notrunc", "the root does not have the hash"},
		"kernel":  {"echo >>image/1/unsigned/image.vmlinuz", "kernel or initrd do not belong to this root"},
		"initrd":  {"echo >>image/1/unsigned/image.initrd", "kernel or initrd do not belong to this root"},
		"version": {"mv image/1 image/9\nexport IMAGE_VERSION=9", "the root does not have version 9"},
	} {
		t.Run(name, func(t *testing.T) {
			build(t, t.TempDir(), "built="+built+"\n"+unsealKey+`mkdir -p image/1
cp -r $built/image/1/unsigned image/1/
`+c.change+`
if make sign-image ROOT_HASH=$(cat $built/image/1/roothash) >said 2>&1; then exit 1; fi
cat said >&2
grep -q '`+c.reason+`' said
test -z "$(find image -name signer.raw -o -name update)"`)
		})
	}
}

//go:build long

package image_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/crypto/bcrypt"
)

// startRegistry starts the reference implementation of a registry, for the user ann with the
// password secret, and returns its address.
func startRegistry(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"users": "ann:" + string(hash),
		"config": fmt.Sprintf("{version: 0.1, http: {addr: '127.0.0.1:0'}, "+
			"storage: {filesystem: {rootdirectory: %q}}, auth: {htpasswd: {realm: test, path: %[1]s/users}}}", dir),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	registry := exec.CommandContext(t.Context(), "docker-registry", "serve", filepath.Join(dir, "config"))
	log, err := registry.StderrPipe()
	if err == nil {
		err = registry.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = registry.Wait() })
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if found := regexp.MustCompile(`listening on ([0-9.:]+)`).FindStringSubmatch(lines.Text()); found != nil {
			go func() { _, _ = io.Copy(io.Discard, log) }()
			return found[1]
		}
		t.Log(lines.Text())
	}
	t.Fatal("the registry did not start")
	return ""
}

// makeImages has umoci record changes of a directory as layers, and skopeo upload them in each
// format. It prints the references.
const makeImages = `umask 022
change() { umoci unpack --rootless --image gzip:1 bundle; (cd bundle/rootfs; eval "$1"); umoci repack --image gzip:1 bundle; rm -rf bundle; }
umoci init --layout gzip
umoci new --image gzip:1
umoci config --image gzip:1 --config.env PATH=/opt/bin
change 'mkdir -p lib/sub usr/lib gone/sub emptied; echo a >lib/sub/a; echo b >gone/sub/b; echo c >emptied/c; echo d >d; ln d hard; ln -s /d soft'
change 'mv lib/sub usr/lib; rmdir lib; ln -s usr/lib lib; rm -r gone emptied/c d soft; mkdir soft; echo e >d; echo long >$(printf %0200d 0)'
umoci unpack --rootless --image gzip:1 expected
skopeo login --authfile auth.json --tls-verify=false --username ann --password-stdin "$0" <password >&2
copy() { skopeo --insecure-policy copy --quiet --authfile auth.json --dest-tls-verify=false --digestfile digest "$@"; }
copy --dest-compress-format zstd oci:gzip:1 oci:zstd:1
copy --dest-decompress oci:gzip:1 dir:plain
for from in oci:gzip:1 oci:zstd:1 dir:plain; do
	copy --preserve-digests "$from" "docker://$0/tools/builder:1"
	echo "$0/tools/builder:1@$(cat digest)"
done
grep -qr tar+zstd zstd
copy --format v2s2 oci:gzip:1 "docker://$0/docker:1"
echo "$0/docker@$(cat digest)"
`

func TestLongImagesOfRealToolsAreUnpackedAsUmociUnpacksThem(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var said strings.Builder
	tools := exec.CommandContext(t.Context(), "sh", "-ec", "echo secret >password\n"+makeImages, startRegistry(t))
	tools.Dir, tools.Stderr = dir, &said
	references, err := tools.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &said)
	}
	want := list(t, filepath.Join(dir, "expected/rootfs"))
	for reference := range strings.FieldsSeq(string(references)) {
		c := newClient()
		_, _, err := unpack(t, c, reference)
		wantDownloadError(t, err, "requires credentials")

		c.Credentials = func() ([]byte, error) { return os.ReadFile(filepath.Join(dir, "auth.json")) }
		_, _, err = unpack(t, c, strings.Replace(reference, "/", "/other/", 1))
		wantDownloadError(t, err, "has no such image: ")

		files, unpacked, err := unpack(t, c, reference)
		if diff := cmp.Diff(want, list(t, files)); err != nil || diff != "" || unpacked.Env["PATH"] != "/opt/bin" {
			t.Errorf("%s: %v, %v\n%s", reference, unpacked, err, diff)
		}
	}
}

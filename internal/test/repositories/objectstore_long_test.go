//go:build long

package repositories_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// findWeed returns the program of SeaweedFS: from PATH, or from where .ci/setup installs it.
func findWeed() string {
	if path, err := exec.LookPath("weed"); err == nil {
		return path
	}
	return filepath.Join(testkit.Must(os.UserCacheDir()), "reprosign/seaweedfs/bin/weed")
}

// startS3 starts SeaweedFS on loopback, and gives the workspace's rclone the bucket store:packages.
func startS3(t *testing.T, w *harness.Workspace) {
	t.Helper()
	w.Write(t, "s3/identities.json", `{"identities": [{"name": "ci", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": "test", "secretKey": "test-secret"}]}]}`)
	args := []string{
		"server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=16", "-volume.max=20",
		"-volume.minFreeSpace=1MiB", "-s3", "-s3.config=identities.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock",
	}
	defer harness.LockPorts(t)()
	ports := map[string]net.Listener{}
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		for _, flag := range []string{part + ".port", part + ".port.grpc"} {
			ports[flag] = testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
			args = append(args, fmt.Sprintf("-%s=%d", flag, ports[flag].Addr().(*net.TCPAddr).Port))
		}
	}
	for _, listener := range ports {
		listener.Close()
	}
	server := exec.CommandContext(t.Context(), findWeed(), args...)
	server.Dir = filepath.Join(w.Dir, "s3")
	server.Env = []string{"HOME=" + server.Dir}
	server.Stderr = t.Output()
	if err := server.Start(); err != nil {
		t.Fatalf("%v: .ci/setup long installs SeaweedFS", err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test kills it

	w.Write(t, "rclone.conf", fmt.Sprintf("[store]\ntype = s3\nprovider = SeaweedFS\nenv_auth = false\n"+
		"access_key_id = test\nsecret_access_key = test-secret\nendpoint = http://%s\n", ports["s3.port"].Addr()))
	w.Environ = slices.DeleteFunc(w.Environ, func(v string) bool { return strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, "RCLONE_") })
	w.Environ = append(w.Environ, "RCLONE_CONFIG="+filepath.Join(w.Dir, "rclone.conf"))
	testkit.Eventually(t, "the S3 server", func() bool {
		conn, err := net.Dial("tcp", ports["s3.port"].Addr().String())
		return err == nil && conn.Close() == nil
	})
	w.Run(t, 0, "rclone", "mkdir", "store:packages")
}

func TestLongJobsPublishThroughAnObjectStore(t *testing.T) {
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	w := a.NewWorkspace(t)
	w.Write(t, "settings.toml", fmt.Sprintf("key = %q\n", filepath.Join(w.Dir, "publisher.pem")))
	w.Environ = append(w.Environ, "REPROSIGN_CONFIG="+filepath.Join(w.Dir, "settings.toml"))
	startS3(t, w)
	recipe := harness.Block(t, "guides/object-store.md", "all")

	// job runs a script on a fresh machine that has one package.
	job := func(status int, script, name, version string) string {
		t.Helper()
		return w.Run(t, status, "sh", "-ec", `cd "$1"; mkdir dist; cp "$0" dist`+"\n"+script, builtDeb(t, name, version), t.TempDir())
	}
	wantStored := func(packages ...string) {
		t.Helper()
		dir := t.TempDir()
		w.Run(t, 0, "rclone", "copy", "store:packages/apt", dir)
		wantListed(t, filepath.Join(dir, "dists/stable/Release"), packages...)
		wantApt(t, 0, dir, a.IndexCertificate)
	}
	job(0, recipe, "hello", "1")

	// InRelease arrives after all that it names, and before the files that it replaces.
	printed := job(0, "export RCLONE_VERBOSE=1\n"+recipe, "hello", "2")
	harness.Expect(t, printed, "unlisted: pool/stable/hello_1_amd64.deb")
	_, upload, _ := strings.Cut(printed, "unlisted:")
	before, after, _ := strings.Cut(upload, "dists/stable/InRelease: Copied")
	harness.Expect(t, before, "hello_2_amd64.deb: Copied", "by-hash/SHA256/", "reprosign/stable/")
	if late := regexp.MustCompile(`(pool|by-hash|reprosign)/.*: Copied`).FindString(after); late != "" {
		t.Errorf("after InRelease: %s", late)
	}
	harness.Expect(t, after, "dists/stable/Release: Copied")
	wantStored("hello 2")

	// A job ends between the signature and the upload.
	signOnly, _, _ := strings.Cut(recipe, "\nupload()")
	job(0, signOnly, "lost", "1")
	harness.Expect(t, job(3, recipe, "world", "1"), "does not have the last signed index")
	job(0, strings.Replace(recipe, "reprosign publish", "reprosign publish --supersede", 1), "world", "1")
	wantStored("hello 2", "world 1")
}

//go:build long || bench

package repositories_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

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

// startS3 starts SeaweedFS on loopback, and returns its URL. Everybody may read the bucket packages.
func startS3(t *testing.T) *url.URL {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir()}
	w.Write(t, "s3/identities.json", `{"identities": [{"name": "ci", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": "test", "secretKey": "test-secret"}]}, {"name": "anonymous", "actions": ["Read"]}]}`)
	args := []string{
		"server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=20",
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

	address := ports["s3.port"].Addr().String()
	awaitListener(t, "the S3 server", address)
	configureRclone(t, w, "http://"+address, "")
	w.Run(t, 0, "rclone", "mkdir", "s3:packages")
	return &url.URL{Scheme: "http", Host: address}
}

func awaitListener(t *testing.T, what, address string) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

const rcloneConfig = `[s3]
type = s3
provider = SeaweedFS
env_auth = false
access_key_id = test
secret_access_key = test-secret
endpoint = %s

[store]
type = alias
remote = s3:packages/%s
`

// configureRclone gives a workspace the remote store. It lies below a prefix, so that tests can share a server.
func configureRclone(t *testing.T, w *harness.Workspace, endpoint, prefix string) {
	t.Helper()
	w.Write(t, "rclone.conf", fmt.Sprintf(rcloneConfig, endpoint, prefix))
	w.Environ = slices.DeleteFunc(w.Environ, func(v string) bool { return strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, "RCLONE_") })
	w.Environ = append(w.Environ, "RCLONE_CONFIG="+filepath.Join(w.Dir, "rclone.conf"), "RCLONE_RETRIES=1")
}

// storeWrite is a request that stores or deletes an object. It blocks until the test sends
// its decision on allow.
type storeWrite struct {
	method, path string
	allow        chan bool
	done         chan struct{}
}

// isGranted reports whether the four rights that the guide lists cover a request. Amazon's S3 requires
// further rights to create a bucket, even if it exists, and to read an object by its version.
func isGranted(r *http.Request) bool {
	if r.URL.Path == "/packages" {
		return r.Method == http.MethodGet || r.Method == http.MethodHead
	}
	query := r.URL.Query()
	return strings.HasPrefix(r.URL.Path, "/packages/") && !slices.ContainsFunc([]string{"versionId", "acl", "tagging"}, query.Has)
}

// startGate starts a proxy in front of SeaweedFS, and returns its URL. The proxy behaves like a bucket with
// versioning in Amazon's S3: it grants the least rights, and reads + in a path as a space. It hands each
// write of an object to the test.
func startGate(t *testing.T, s3 *url.URL, writes chan<- storeWrite) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(s3)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.RequestURI, "+") {
			r.URL = testkit.Must(url.ParseRequestURI(strings.ReplaceAll(r.RequestURI, "+", "%20")))
		}
		if !isGranted(r) {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		w.Header().Set("X-Amz-Version-Id", "1")
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			proxy.ServeHTTP(w, r)
			return
		}
		if r.Method == http.MethodPut && r.ContentLength != 0 && r.Header.Get("Content-MD5") == "" {
			t.Errorf("the store cannot check the upload of %s, which has no Content-MD5", r.URL)
		}
		write := storeWrite{r.Method, r.URL.Path, make(chan bool, 1), make(chan struct{})}
		defer close(write.done)
		select {
		case writes <- write:
		case <-t.Context().Done():
			return
		}
		if !<-write.allow {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// cdnConfig keeps files without Cache-Control for a day, as CloudFront does. It also keeps the answer that
// a file is missing, and it ignores clients that ask for a fresh copy.
const cdnConfig = `daemon off;
master_process off;
pid nginx.pid;
events {}
http {
	access_log off;
	client_body_temp_path temp;
	fastcgi_temp_path temp;
	proxy_temp_path temp;
	scgi_temp_path temp;
	uwsgi_temp_path temp;
	proxy_cache_path cache keys_zone=cdn:1m;
	server {
		listen %s;
		location / {
			proxy_pass %s;
			proxy_cache cdn;
			proxy_cache_valid 200 403 404 1d;
			add_header X-Cache $upstream_cache_status;
		}
	}
}
`

// startCDN starts a caching nginx in front of a server, and returns its URL.
func startCDN(t *testing.T, origin string) string {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir()}
	defer harness.LockPorts(t)()
	listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	address := listener.Addr().String()
	testkit.Check(t, listener.Close())
	w.Write(t, "nginx.conf", fmt.Sprintf(cdnConfig, address, origin))
	server := exec.CommandContext(t.Context(), "/usr/sbin/nginx", "-p", w.Dir, "-c", "nginx.conf", "-e", "stderr")
	server.Stderr = t.Output()
	if err := server.Start(); err != nil {
		t.Fatalf("%v: .ci/setup long installs nginx", err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test kills it
	awaitListener(t, "nginx", address)
	return "http://" + address
}

// fetchObject returns the headers and the content of a file below a URL. The file must be there.
func fetchObject(t *testing.T, base, name string) (http.Header, string) {
	t.Helper()
	address := base + "/" + strings.NewReplacer("+", "%2B", " ", "%20").Replace(name)
	response, err := (&http.Client{Timeout: testkit.Patience}).Do(testkit.Must(http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)))
	testkit.Check(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", address, response.Status)
	}
	return response.Header, string(testkit.Must(io.ReadAll(response.Body)))
}

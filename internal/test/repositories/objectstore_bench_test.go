//go:build bench

package repositories_test

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	remoteSize = flag.Int("remote.mb", 100, "megabytes of old packages in the smaller repository; the larger one has ten times as many")
	remoteRuns = flag.Int("remote.runs", 9, "releases with publish --remote into each repository; the script makes a third as many")
)

// Each repository starts with five versions of ten packages.
const (
	oldNames    = 10
	oldVersions = 5
)

// The two ways to release the package $1 to $REMOTE.
const (
	releaseWithRemote = `reprosign publish --remote "$REMOTE" "$1" --prune 7d`
	releaseWithScript = `"$SCRIPT" download "$REMOTE" repo; reprosign publish repo "$1" --prune 7d; "$SCRIPT" upload repo "$REMOTE"`
)

// The same release goes into a small and a large repository, with publish --remote and with the script object-store.
func TestBenchAReleaseToARemoteBesideTheScript(t *testing.T) {
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	t.Run("bucket", func(t *testing.T) {
		s3 := startS3(t)
		compareReleases(t, programs, func(r *meteredRepository) { r.serveBucket(s3) })
	})
	t.Run("branch", func(t *testing.T) { compareReleases(t, programs, (*meteredRepository).serveBranch) })
}

func compareReleases(t *testing.T, programs string, serve func(*meteredRepository)) {
	small := newMeteredRepository(t, programs, *remoteSize, serve)
	large := newMeteredRepository(t, programs, 10**remoteSize, serve)
	// The repositories take turns, so that other load on the machine affects both alike.
	measure := func(name, script string, runs int) (ofSmall, ofLarge *releaseCosts) {
		ofSmall, ofLarge = &releaseCosts{}, &releaseCosts{}
		for range runs {
			small.release(script, ofSmall)
			large.release(script, ofLarge)
		}
		t.Logf("%s, %d MB: %v", name, small.megabytes, ofSmall)
		t.Logf("%s, %d MB: %v", name, large.megabytes, ofLarge)
		t.Logf("load averages: %s", strings.Fields(string(testkit.Must(os.ReadFile("/proc/loadavg"))))[:3])
		return ofSmall, ofLarge
	}
	remoteSmall, remoteLarge := measure("publish --remote", releaseWithRemote, *remoteRuns)
	_, scriptLarge := measure("script", releaseWithScript, max(1, *remoteRuns/3))
	t.Logf("with the large repository, publish --remote transfers %.2f%% of the script's bytes (target: under 5%%)",
		100*remoteLarge.meanBytes()/scriptLarge.meanBytes())
	t.Logf("it takes %.2f times as long as with the small repository (target: at most 1.25)",
		median(remoteLarge.times).Seconds()/median(remoteSmall.times).Seconds())
}

// releaseCosts has the measurements of several releases.
type releaseCosts struct {
	times, cpu []time.Duration
	bytes      int64 // of all releases together
}

func (c *releaseCosts) meanBytes() float64 { return float64(c.bytes) / float64(len(c.times)) }

func (c *releaseCosts) String() string {
	return fmt.Sprintf("%.2f MB transferred, median %v of %v, CPU of the job %v", c.meanBytes()/1e6, median(c.times), c.times, median(c.cpu))
}

// meteredRepository is an apt repository on a host whose traffic is counted.
type meteredRepository struct {
	*repoFixture

	megabytes int          // of the old packages
	traffic   atomic.Int64 // bytes to and from the host
	newest    int          // number of the last released version
}

func newMeteredRepository(t *testing.T, programs string, megabytes int, serve func(*meteredRepository)) *meteredRepository {
	r := &meteredRepository{megabytes: megabytes, newest: oldVersions}
	r.repoFixture = newRepoFixture(t, repoTool{format: policy.IndexApt, start: startPublish}, programs)
	r.Environ = append(r.Environ, "SCRIPT="+testkit.Path("deploy/hooks/object-store"), "DPKG_DEB_COMPRESSOR_LEVEL=0")
	serve(r)

	var files []string
	for name := range oldNames {
		for version := range oldVersions {
			files = append(files, r.randomPackage(name, version+1, megabytes))
		}
	}
	// Only the set-up turns Git's compression off.
	const fill = `GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=core.compression GIT_CONFIG_VALUE_0=0 reprosign publish --remote "$REMOTE" "$@"; rm "$@"`
	r.Run(t, 0, append([]string{"sh", "-ec", fill, "sh"}, files...)...)
	return r
}

// randomPackage returns the path of a new signed package that cannot be compressed. It has the size of
// one old package in a repository with that many megabytes.
func (r *meteredRepository) randomPackage(name, version, megabytes int) string {
	content := make([]byte, megabytes*1e6/(oldNames*oldVersions))
	rand.Read(content)
	f := &packageFile{name: fmt.Sprintf("package%d", name), number: version}
	r.must(os.RemoveAll(r.in("tree")))
	r.Write(r.t, "tree/opt/"+f.name, string(content))
	r.packTree(f)
	r.rebuild(f)
	return f.path
}

// release runs a script that releases the next version of one package, and adds the measurements to costs.
// The new package has the same size in both repositories.
func (r *meteredRepository) release(script string, costs *releaseCosts) {
	r.newest++
	cmd := exec.CommandContext(r.t.Context(), "sh", "-ec", script, "sh", r.randomPackage(0, r.newest, *remoteSize))
	cmd.Dir, cmd.Env = r.in(""), r.Environ
	r.traffic.Store(0)
	begun := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	costs.times = append(costs.times, time.Since(begun).Round(10*time.Millisecond))
	costs.cpu = append(costs.cpu, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Round(10*time.Millisecond))
	costs.bytes += r.traffic.Load()
	r.must(os.RemoveAll(r.in("repo")))
}

// serveBucket hosts the repository in the S3 server, behind a proxy that counts.
func (r *meteredRepository) serveBucket(s3 *url.URL) {
	proxy := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(s3))
	proxy.Listener = countingListener{proxy.Listener, &r.traffic}
	proxy.Start()
	r.t.Cleanup(proxy.Close)
	configureRclone(r.t, r.Workspace, proxy.URL, fmt.Sprint(r.megabytes))
	r.Environ = append(r.Environ, "REMOTE=store:apt")
}

// serveBranch hosts the repository in a bare Git repository, which git daemon serves on counted connections.
// The server keeps each push as a pack, and does not search the packages for deltas.
func (r *meteredRepository) serveBranch() {
	r.Run(r.t, 0, "sh", "-ec", `git init -q --bare origin; cd origin
		git config uploadpack.allowFilter true
		git config receive.unpackLimit 1
		git config receive.autoGC false
		git config core.bigFileThreshold 1m`)
	listener := countingListener{testkit.Must(net.Listen("tcp", "127.0.0.1:0")), &r.traffic}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { r.runGitDaemon(conn) })
		}
	})
	r.t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	r.Environ = append(r.Environ, "REMOTE=git+git://"+listener.Addr().String()+"/origin#pages:apt")
}

func (r *meteredRepository) runGitDaemon(conn net.Conn) {
	defer conn.Close()
	daemon := exec.Command("git", "daemon", "--inetd", "--log-destination=none", "--export-all", "--enable=receive-pack", "--base-path="+r.in(""))
	daemon.Stdout = conn
	// With conn as Stdin, Run would wait for the client, which waits for the end of the connection.
	stdin := testkit.Must(daemon.StdinPipe())
	go func() {
		defer stdin.Close()
		io.Copy(stdin, conn) //nolint:errcheck // The client reports a broken connection.
	}()
	if err := daemon.Run(); err != nil {
		r.t.Logf("git daemon: %v", err)
	}
}

// countingListener adds the bytes that its connections read and write to total.
type countingListener struct {
	net.Listener

	total *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return countingConn{conn, l.total}, nil
}

type countingConn struct {
	net.Conn

	total *atomic.Int64
}

func (c countingConn) Read(data []byte) (int, error) {
	n, err := c.Conn.Read(data)
	c.total.Add(int64(n))
	return n, err
}

func (c countingConn) Write(data []byte) (int, error) {
	n, err := c.Conn.Write(data)
	c.total.Add(int64(n))
	return n, err
}

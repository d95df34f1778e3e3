//go:build long

package repositories_test

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// bucketFixture is a repository in an object store. CI jobs update it, and its client reads
// it through a CDN.
type bucketFixture struct {
	*repoFixture

	programs string
	recipe   string // the guide's commands
	script   string // the guide's commands with object-store, even if recipe uses --remote
	remote   string // for rclone
	root     string // path of the repository in the URLs of the store
	origin   string // URL of the repository without the CDN
	writes   chan storeWrite

	// beforeWrite runs before each write of a job, while no other write is under way. It reports whether
	// the store accepts the write.
	beforeWrite func(name string) bool
	uploaded    []string        // by the last script
	stored      map[string]bool // names of all objects
}

func newBucketFixture(t *testing.T, s3 *url.URL, format policy.IndexFormat, programs string) *bucketFixture {
	t.Helper()
	h := &bucketFixture{programs: programs, remote: "store:packages/" + string(format), writes: make(chan storeWrite), stored: map[string]bool{}}
	h.repoFixture = newRepoFixture(t, repoTool{format: format, start: startPublish}, programs, func(p *policy.Policy) {
		p.Suites[0].Indexes[0].Rule = attest.IndexReport
	})
	h.random = rand.New(rand.NewPCG(1, 1))
	h.recipe = strings.ReplaceAll(harness.Block(t, "guides/object-store.md", string(format)), "/usr/lib/reprosign", h.hooks)
	h.script = h.recipe
	h.acceptWrites()

	gate := startGate(t, s3, h.writes)
	configureRclone(t, h.Workspace, gate, t.Name())
	h.root = path.Join("/packages", t.Name(), "packages", string(format))
	h.origin = gate + h.root
	h.server = startCDN(t, gate) + h.root
	h.startClient()
	return h
}

func (h *bucketFixture) acceptWrites() { h.beforeWrite = func(string) bool { return true } }

// failFrom makes the store refuse all writes, beginning with the file that has this ending.
func (h *bucketFixture) failFrom(ending string) {
	failing := false
	h.beforeWrite = func(name string) bool {
		failing = failing || strings.HasSuffix(name, ending)
		return !failing
	}
}

// newRunner returns the directory of a fresh CI runner, which has some packages in dist.
func (h *bucketFixture) newRunner(files ...*packageFile) string {
	runner := &harness.Workspace{Dir: h.t.TempDir()}
	for _, f := range files {
		runner.Write(h.t, "dist/"+f.path, string(h.read(f.path)))
	}
	return runner.Dir
}

// job runs the guide's commands on a fresh runner.
func (h *bucketFixture) job(files ...*packageFile) {
	h.t.Helper()
	h.runOn(h.newRunner(files...), 0, h.recipe)
}

// recipeWith returns the guide's commands with more flags for publish.
func (h *bucketFixture) recipeWith(flags string) string {
	return strings.Replace(h.recipe, "reprosign publish", "reprosign publish "+flags, 1)
}

// uploadCommand returns the last of the guide's commands.
func (h *bucketFixture) uploadCommand() string {
	lines := strings.Split(strings.TrimSpace(h.recipe), "\n")
	return lines[len(lines)-1]
}

// runOn runs a script on a runner, lets its writes into the store one by one, and returns what it printed.
func (h *bucketFixture) runOn(runner string, status int, script string) string {
	h.t.Helper()
	var out bytes.Buffer
	cmd := exec.CommandContext(h.t.Context(), "sh", "-c", script)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = runner, h.Environ, &out, &out
	testkit.Check(h.t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	h.uploaded = nil
	for {
		select {
		case write := <-h.writes:
			h.handleWrite(write)
		case err := <-ended:
			if cmd.ProcessState.ExitCode() != status {
				h.t.Fatalf("%s: %v, want exit status %d:\n%s", script, err, status, &out)
			}
			return out.String()
		}
	}
}

func (h *bucketFixture) handleWrite(write storeWrite) {
	defer close(write.allow) // The gate must not wait for ever if the test fails here.
	name := strings.TrimPrefix(write.path, h.root+"/")
	allowed := h.beforeWrite(name)
	write.allow <- allowed
	<-write.done
	switch {
	case !allowed:
	case write.method == http.MethodDelete:
		delete(h.stored, name)
	default:
		h.stored[name] = true
		h.uploaded = append(h.uploaded, name)
	}
}

// wantNothingOutdated fetches every object through the CDN, and checks that it equals the
// object in the store. This also fills the cache with everything that it may keep, which is
// the worst case: any other sequence of requests caches a subset.
func (h *bucketFixture) wantNothingOutdated() {
	h.t.Helper()
	for _, name := range slices.Sorted(maps.Keys(h.stored)) {
		_, current := fetchObject(h.t, h.origin, name)
		_, cached := fetchObject(h.t, h.server, name)
		if cached != current {
			h.t.Fatalf("the CDN serves an outdated %s", name)
		}
	}
}

// wantOffered checks that a client that installs everything gets exactly files.
func (h *bucketFixture) wantOffered(files ...*packageFile) {
	h.t.Helper()
	want := map[string]string{}
	for _, f := range files {
		want[f.name] = f.version()
	}
	if diff := cmp.Diff(want, h.install()); diff != "" {
		h.t.Fatalf("a client installs (-want +got):\n%s", diff)
	}
}

// rebuilt returns a package on which the rebuilders have agreed.
func (h *bucketFixture) rebuilt(name string, number int) *packageFile {
	f := h.packed(name, number)
	h.rebuild(f)
	return f
}

// startCheckedMachine returns a function that upgrades a machine with the install-time check.
func (h *bucketFixture) startCheckedMachine(installed ...*packageFile) (upgrade func() string) {
	manager := hostApt
	if h.tool.format == policy.IndexPacman {
		manager = pacmanOf("/", "")
	}
	m := manager.start(h.t, h.machineSetup(h.programs, installed, h.source(h.server)))
	run := func(script string) string {
		out, err := m.shell(script).CombinedOutput()
		if err != nil {
			h.t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	run(m.verifier(h.enable(h.server)...))
	return func() string { return run(m.update + "\n" + m.upgrade) }
}

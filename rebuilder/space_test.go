package rebuilder_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// smallDisk returns an empty file system of 32 MiB, whose reserve is 8 MiB.
func smallDisk(t *testing.T) string {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	dir := t.TempDir()
	testkit.Check(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=32m,mode=711"))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func writeMiB(path string, size int) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, make([]byte, size<<20), 0o644)
}

// outputOf asks a [cramped] agent for an output of a size in MiB.
func outputOf(size int) func(*testTask) {
	return func(o *testTask) { o.request.Recipe.Parameters["size"] = strconv.Itoa(size) }
}

// cramped is an agent with the default limits, whose spool and caches share a small disk.
type cramped struct {
	*testAgent

	house *fixture
	bus   *fetching
}

func (h *fixture) cramped(t *testing.T, disk, workDisk string) cramped {
	t.Helper()
	p := h.newAgentWithSpool(t, filepath.Join(disk, "spool"))
	p.Directories = []string{workDisk}
	p.Sandbox = sandboxtest.Open(t, sandbox.Config{WorkDir: workDisk, Level: attest.IsolationNone, Insecure: true})
	p.Backends = append(p.Backends,
		backend.Git(backend.GitConfig{Go: backend.GoDownloads{Dir: filepath.Join(disk, "downloads")}}),
		backend.Golang(backend.GolangConfig{Cache: filepath.Join(disk, "compiled")}))
	p.quick.during = func(_ context.Context, job backend.Job, site *backend.Site) error {
		return writeMiB(filepath.Join(site.Out, "large"), testkit.Must(strconv.Atoi(job.Recipe.Parameters["size"])))
	}
	f := &fetching{states: p.withStates(), requests: make(chan attest.Digest)}
	p.Bus = f
	return cramped{p, h, f}
}

// release builds a release, which must succeed without a report of a fault, and gives it a state.
func (c cramped) release(t *testing.T, size int, state string) *testTask {
	t.Helper()
	o := c.house.sendNew(t, outputOf(size))
	c.house.wantOutcome(t, o, attest.Built)
	c.bus.of.Store(o.release, state)
	return o
}

func (c cramped) wantOutputs(t *testing.T, want map[*testTask]bool) {
	t.Helper()
	for o, kept := range want {
		if got := c.has(o, "out", "large"); got != kept {
			t.Errorf("the output of %s is kept: %t, want %t", o.request.Version, got, kept)
		}
	}
}

// fetching is a bus on which a publisher can ask for one output of a release.
type fetching struct {
	*states

	requests chan attest.Digest
	wanted   sync.Map // pieces by release
}

func (f *fetching) RequestedReleases(ctx context.Context) ([]attest.Digest, error) {
	select {
	case release := <-f.requests:
		return []attest.Digest{release}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (f *fetching) Explain(_ context.Context, _ string, q bus.ExplainRequest) (reply bus.ExplainReply, _ error) {
	if q.Offer != nil {
		piece, _ := f.wanted.LoadAndDelete(q.Offer.Release)
		reply.Upload, _ = piece.(*bus.ArtifactPiece)
	}
	return reply, nil
}

func (c cramped) fetch(t *testing.T, o *testTask) {
	t.Helper()
	content := c.file(t, o, "out", "large")
	piece := &bus.ArtifactPiece{Release: o.release, Name: "large"}
	piece.File = bus.RepositoryFile{SHA256: attest.SHA256(content), Size: int64(len(content))}
	c.bus.wanted.Store(o.release, piece)
	c.bus.requests <- o.release
	testkit.Eventually(t, "the upload", func() bool { return c.has(o, "uploaded") })
}

func TestASmallDiskBuildsManyReleasesAndNoneTwiceAfterARestart(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	h := newFixture(t, nil)
	c := h.cramped(t, disk, disk)
	c.start(t)
	var done []*testTask
	for _, size := range []int{5, 5, 5, 5, 5, 5, 1, 14, 3, 3, 3, 3} {
		done = append(done, c.release(t, size, "signed"))
	}
	c.stop()

	if err := writeMiB(filepath.Join(disk, "ballast"), 32); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	// Like the program, the test opens the spool before the sandbox, whose probe writes files.
	testkit.Check(t, open(t, c.spool).Close())
	c = h.cramped(t, disk, disk)
	for _, o := range done {
		c.bus.of.Store(o.release, "signed")
	}
	c.start(t)
	for range 6 {
		c.release(t, 3, "signed")
	}
	for _, o := range done {
		if err := c.Spool.Start(o.release, o.Task); err == nil {
			t.Errorf("%s can be built for a second vote", o.request.Version)
		}
	}
}

func TestAShortDiskLosesCachesThenUploadedOutputsThenTheOldest(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	c := newFixture(t, nil).cramped(t, disk, smallDisk(t))
	c.start(t)
	caches := map[string]bool{"downloads/module": false, "compiled/uid-1/package": false, "compiled/foreign": true}
	for file := range caches {
		testkit.Check(t, writeMiB(filepath.Join(disk, file), 2))
	}
	undecided := c.release(t, 5, "building")
	oldest := c.release(t, 5, "signed")
	uploaded := c.release(t, 5, "signed")
	c.fetch(t, uploaded)
	newer := c.release(t, 6, "signed")

	c.release(t, 5, "signed")
	for file, want := range caches {
		if got := osfile.Exists(filepath.Join(disk, file)); got != want {
			t.Errorf("%s is kept: %t, want %t", file, got, want)
		}
	}
	c.wantOutputs(t, map[*testTask]bool{oldest: true, uploaded: true})
	c.release(t, 5, "signed")
	c.wantOutputs(t, map[*testTask]bool{oldest: true, uploaded: false})
	c.release(t, 5, "signed")
	c.wantOutputs(t, map[*testTask]bool{undecided: true, oldest: false, newer: true})
}

func TestTwoBuildsThatFillTheDiskTogetherAreBothRepeated(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	h := newFixture(t, nil)
	c := h.cramped(t, disk, disk)
	c.Slots = 2
	build := c.quick.during
	var failures atomic.Int32
	bothFailed := make(chan struct{})
	c.quick.during = func(ctx context.Context, job backend.Job, site *backend.Site) error {
		isSmall := job.Recipe.Parameters["size"] == "1"
		if !isSmall || failures.Load() >= 2 {
			return build(ctx, job, site)
		}
		if failures.Add(1) == 2 {
			close(bothFailed)
		}
		select {
		case <-bothFailed:
		case <-ctx.Done():
		}
		return &os.PathError{Op: "write", Path: site.Out, Err: unix.ENOSPC}
	}
	c.start(t)
	c.release(t, 12, "signed")
	for _, o := range []*testTask{h.sendNew(t, outputOf(1)), h.sendNew(t, outputOf(1))} {
		h.wantOutcome(t, o, attest.Built)
	}
}

func TestABuildThatCannotFitIsReportedAndCostsNothingOnAnotherDisk(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	c := h.cramped(t, smallDisk(t), smallDisk(t))
	c.start(t)
	earlier := c.release(t, 10, "signed")
	if cause := h.statement(t, h.sendNew(t, outputOf(33))).Cause(); cause != attest.CauseDisk {
		t.Errorf("the cause is %q, want a full disk", cause)
	}
	c.wantOutputs(t, map[*testTask]bool{earlier: true})

	// This build fills only the disk of the spool.
	c.release(t, 25, "signed")
	c.wantOutputs(t, map[*testTask]bool{earlier: false})
}

package rebuilder_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// workshop is an agent with the command back-end, whose executables are the
// scripts of a test.
type workshop struct {
	*testAgent

	house       *fixture
	dir         string
	source      attest.Source
	executables map[string]backend.Executable
}

func (h *fixture) workshop(t *testing.T) *workshop {
	t.Helper()
	w := &workshop{testAgent: h.newAgent(t), house: h, dir: sandboxtest.Dir(t), executables: map[string]backend.Executable{}}
	w.Sandbox = sandboxtest.Shared(t)
	file := filepath.Join(w.dir, "thing.tar")
	if err := os.WriteFile(file, []byte("source"), 0o644); err != nil {
		t.Fatal(err)
	}
	w.source = attest.Source{Name: "thing.tar", SHA256: attest.SHA256([]byte("source")), Size: 6, URLs: []string{"file://" + file}}
	w.Backends = append(w.Backends, backend.Command(backend.Fetcher{FileRoots: []string{w.dir}}, w.executables))
	return w
}

// script makes an order to run a script, which the agent has installed.
func (w *workshop) script(t *testing.T, name, script string, changes ...func(*testTask)) *testTask {
	t.Helper()
	content := []byte("#!/bin/sh\nset -e\n" + script)
	path := filepath.Join(w.dir, name)
	if err := os.WriteFile(path, content, 0o755); err != nil {
		t.Fatal(err)
	}
	w.executables[name] = backend.Executable{Path: path, SHA256: attest.SHA256(content)}
	recipe := func(o *testTask) {
		o.request.Recipe = attest.Recipe{
			Backend: "command", Sources: []attest.Source{w.source},
			Parameters: map[string]string{"command": name, "sha256": attest.SHA256(content).String()},
		}
	}
	return w.house.newTask(t, append([]func(*testTask){recipe}, changes...)...)
}

// processesOf counts the processes with a command line.
func processesOf(t *testing.T, commandLine string) int {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, f := range files {
		if data, err := os.ReadFile(f); err == nil && string(data) == commandLine {
			n++
		}
	}
	return n
}

func TestSlotsBuildAtTheSameTimeAndNoMoreThanThereAre(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Slots = 3
	begun, open := make(chan string, 100), make(chan struct{})
	var now, most atomic.Int64
	p.quick.during = func(_ context.Context, job backend.Job, _ *backend.Site) error {
		n := now.Add(1)
		defer now.Add(-1)
		for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
		}
		begun <- job.Version
		<-open
		return nil
	}
	p.start(t)
	var orders []*testTask
	for range 9 {
		orders = append(orders, h.sendNew(t))
	}
	for range 3 {
		<-begun // none of them could go on without the others
	}
	close(open)
	for _, o := range orders {
		h.wantOutcome(t, o, attest.Built)
	}
	if got := most.Load(); got != 3 {
		t.Errorf("at most %d builds at one time, want 3", got)
	}
}

func TestAStoppedAgentFinishesAndPublishesWhatItBegan(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	begun, open := p.quick.gate()
	p.start(t)
	o := h.sendNew(t)
	<-begun
	stopped := make(chan struct{})
	go func() { p.stop(); close(stopped) }()
	late := h.sendNew(t) // for whoever comes next
	close(open)
	<-stopped
	h.wantOutcome(t, o, attest.Built)
	if p.quick.count(late) != 0 {
		t.Error("a task was begun after the stop")
	}
}

func TestWhatRunsOnAfterTheDrainTimeIsReportedAsInfraError(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	w := h.workshop(t)
	w.Drain = shortPause
	o := w.script(t, "endless", `echo started > $REPROSIGN_EVIDENCE/x; echo begun; exec sleep 1234`)
	w.start(t)
	h.send(t, o)
	testkit.Eventually(t, "begin of the build", func() bool { return w.has(o, "log") && len(w.file(t, o, "log")) > 0 })
	w.stop()
	if r := h.statement(t, o); r.Outcome != attest.InfraError || r.Cause() != attest.CauseRestart || r.Again().IsZero() {
		t.Errorf("got %s %v", r.Outcome, r.Environment)
	}
	if processesOf(t, "sleep\x001234\x00") != 0 {
		t.Error("the build survives its agent")
	}
}

// twice delivers a task once more when its build has begun, as a bus does that
// lost the agent's word.
type twice struct {
	rebuilder.Bus

	begun   <-chan string
	refused chan<- struct{}
}

func (b *twice) Tasks(ctx context.Context, name string, slots int, handle func(context.Context, bus.TaskMessage)) error {
	return b.Bus.Tasks(ctx, name, slots, func(ctx context.Context, m bus.TaskMessage) {
		var first sync.WaitGroup
		first.Go(func() { handle(ctx, m) })
		<-b.begun
		handle(ctx, m)
		b.refused <- struct{}{}
		first.Wait()
	})
}

func TestAReleaseIsNotBuiltBesideItself(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	begun, open := p.quick.gate()
	refused := make(chan struct{}, 1)
	p.faults.Bus = &twice{Bus: p.faults.Bus, begun: begun, refused: refused}
	p.start(t)
	o := h.sendNew(t)
	<-refused
	close(open)
	h.wantOutcome(t, o, attest.Built)
	if n := p.quick.count(o); n != 1 {
		t.Errorf("built %d times", n)
	}
}

func TestAnOutcomeThatCannotBeSignedIsReportedAsInfraError(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.quick.toolchain = map[string]string{}
	for i := range 40 { // more than a statement holds
		p.quick.toolchain[fmt.Sprintf("tool-%d", i)] = "1.0"
	}
	p.start(t)
	o := h.sendNew(t)
	h.wantOutcome(t, o, attest.InfraError)
	if !p.log.has("outcome cannot be signed", o.release.String()) {
		t.Error("the operator does not learn why")
	}
}

func TestAnAgentWithoutABuildUserReportsInfraError(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Root)
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Sandbox = sandboxtest.Open(t, sandbox.Config{WorkDir: sandboxtest.Dir(t), UIDBase: sandboxtest.ReserveUIDs(t), UIDCount: sandboxtest.ReservedUIDs})
	for range sandboxtest.ReservedUIDs {
		slot, err := p.Sandbox.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer slot.Close()
	}
	p.start(t)
	o := h.sendNew(t)
	h.wantOutcome(t, o, attest.InfraError)
	if !p.log.has("build ended", "build uids") {
		t.Error("the operator does not learn why")
	}
}

func TestNobodyHearsOfAVoteThatIsNotDurable(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	broken := h.newTask(t)
	p.quick.during = func(_ context.Context, job backend.Job, _ *backend.Site) error {
		if job.Version != broken.request.Version {
			return nil
		}
		return os.Mkdir(p.path(broken, "vote.json"), 0o700) // the file cannot get its name
	}
	p.start(t)
	h.send(t, broken)
	h.wantOutcome(t, broken, attest.InfraError)
	h.wantOutcome(t, h.sendNew(t), attest.Built) // the agent goes on
	if all := h.statements(t, broken.release); len(all) != 1 || !p.log.has("level=ERROR", "cannot be signed or stored", broken.release.String()) {
		t.Errorf("statements: %v", all)
	}
}

func TestAnAgentIsRefusedSettingsThatCouldNotWork(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	for what, change := range map[string]func(*rebuilder.Config){
		"another's key":   func(c *rebuilder.Config) { c.Key = h.Rebuilders[1] },
		"no slot":         func(c *rebuilder.Config) { c.Slots = 0 },
		"too many slots":  func(c *rebuilder.Config) { c.Slots = rebuilder.MaxSlots + 1 },
		"negative drain":  func(c *rebuilder.Config) { c.Drain = -1 },
		"no back-end":     func(c *rebuilder.Config) { c.Backends = nil },
		"negative timing": func(c *rebuilder.Config) { c.Timeout = -1 },
	} {
		p := h.newAgent(t)
		change(&p.Config)
		if _, err := rebuilder.New(p.Config); err == nil {
			t.Errorf("%s: accepted", what)
		}
	}
}

// truncatedDeb is a script that builds a package, and cuts off its end.
const truncatedDeb = `mkdir -p -m 755 p p/DEBIAN
printf 'Package: a\nVersion: 1\nArchitecture: all\n' >p/DEBIAN/control
dpkg-deb --build p a.deb >/dev/null 2>&1
head -c 200 a.deb >"$REPROSIGN_OUT/a.deb"`

func TestTheReportAndTheLogOfASilentBuildSayWhatIsWrongWithItsOutputs(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	w := h.workshop(t)
	causes := map[*testTask]string{
		w.script(t, "damaged", truncatedDeb):                 `output "a.deb" is damaged`,
		w.script(t, "directory", `mkdir "$REPROSIGN_OUT/a"`): `output "a" is not a regular file`,
		w.script(t, "nothing", "true"):                       attest.ErrNoArtifacts.Error(),
	}
	w.start(t)
	for o, cause := range causes {
		h.send(t, o)
		said := h.statement(t, o)
		if found := said.Environment[attest.EnvironmentFound]; !strings.Contains(found, cause) {
			t.Errorf("the report says %q, want %q", found, cause)
		}
		log := w.file(t, o, "log")
		if !strings.Contains(string(log), cause) {
			t.Errorf("the log says %q, want %q", log, cause)
		}
		if attest.SHA256(log) != said.Log {
			t.Errorf("the report about %q names another log", cause)
		}
	}
}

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

// failing makes a back-end's builds of one release fail, in order, and then succeed.
func (q *quickBackend) failing(o *testTask, faults ...error) {
	q.during = func(_ context.Context, job backend.Job, _ *backend.Site) error {
		q.mu.Lock()
		defer q.mu.Unlock()
		if n := q.builds[job.Version]; job.Version == o.request.Version && n <= len(faults) {
			return faults[n-1]
		}
		return nil
	}
}

func fault(cause attest.Cause, remedy string) error {
	return backend.Fault(cause, remedy, errors.New("for the test"))
}

func TestAReleaseIsBuiltAsSoonAsTheMachineIsInOrderAndTheFaultReportedOnce(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry = shortPause
	o := h.newTask(t)
	missing := fault(attest.CauseDependencies, "install libnobody-dev")
	p.quick.failing(o, missing, missing, missing)
	p.start(t)
	h.send(t, o)
	h.awaitOutcome(t, o, attest.Built)
	all := h.statements(t, o.release)
	if len(all) != 2 || p.quick.count(o) != 4 {
		t.Fatalf("%d statements on %d builds, want 2 on 4", len(all), p.quick.count(o))
	}
	r := all[0]
	if r.Outcome != attest.InfraError || r.Cause() != attest.CauseDependencies || r.Environment[attest.EnvironmentRemedy] != "install libnobody-dev" {
		t.Errorf("reported %s %v", r.Outcome, r.Environment)
	}
	if r.Again() < r.Finished || r.Again() > r.Finished+2 {
		t.Errorf("ended at %v, to be tried again at %v", r.Finished, r.Again())
	}
	if !p.log.has("level=WARN", "fault of this machine", "missing-dependencies", "install libnobody-dev") {
		t.Error("the operator does not learn what to do")
	}
}

func TestAMissingBackEndIsRecordedLikeAnyOtherFault(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	o := h.newTask(t, func(o *testTask) { o.request.Recipe.Backend = "unknown" })
	p.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	h.wantOutcome(t, h.sendNew(t), attest.Built) // the next task, so the first one is done
	if tries := string(p.file(t, o, "tries.json")); !strings.Contains(tries, `"failed":1,`) {
		t.Errorf("recorded %s", tries)
	}
	if p.log.has("level=ERROR", "storing") {
		t.Error("the spool did not take the report")
	}
}

func TestAFaultThatChangesIsReportedAFewTimesAtMost(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry = 1
	o := h.newTask(t)
	var faults []error
	for range 5 {
		faults = append(faults, fault(attest.CauseDisk, "free space"), fault(attest.CauseMemory, "add memory"))
	}
	p.quick.failing(o, faults...)
	p.start(t)
	h.send(t, o)
	h.awaitOutcome(t, o, attest.Built)
	var causes []attest.Cause
	for _, r := range h.outcomes(t, o, attest.InfraError) {
		causes = append(causes, r.Cause())
	}
	if want := []attest.Cause{attest.CauseDisk, attest.CauseMemory, attest.CauseDisk}; !slices.Equal(causes, want) {
		t.Errorf("reported %v, want %v", causes, want)
	}
}

func TestAReleaseThatWaitsForTheMachineKeepsNoSlot(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t) // of one slot
	o := h.newTask(t)
	p.quick.failing(o, fault(attest.CauseDisk, "free space"))
	p.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	for range 3 {
		h.wantOutcome(t, h.sendNew(t), attest.Built)
	}
	if n := p.quick.count(o); n != 1 {
		t.Errorf("built %d times within the first minute", n)
	}
}

func TestAnotherAgentOfTheRebuilderTakesOverWhatOneCannotBuild(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	broken, sound := h.newAgent(t), h.newAgent(t)
	broken.Retry = shortPause
	o := h.newTask(t)
	broken.quick.failing(o, slices.Repeat([]error{fault(attest.CauseConfiguration, "configure it")}, 10_000)...)
	broken.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	sound.start(t)
	h.awaitOutcome(t, o, attest.Built)
	if sound.quick.count(o) != 1 {
		t.Error("the sound agent did not build it")
	}
}

func TestFailuresOfTheSourceAndTimeOutsAreTheLastWord(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	for _, outcome := range []attest.Outcome{attest.BuildFailed, attest.TimedOut} {
		p := h.newAgent(t)
		p.Retry = 1
		o := h.newTask(t)
		p.quick.failing(o, &backend.Failure{Outcome: outcome, Err: errors.New("for the test")})
		p.start(t)
		h.send(t, o)
		h.wantOutcome(t, o, outcome)
		h.wantOutcome(t, h.sendNew(t), attest.Built) // the next task, so the first one is done
		if all := h.statements(t, o.release); len(all) != 1 || !all[0].Again().IsZero() || p.quick.count(o) != 1 {
			t.Errorf("%s: %d statements on %d builds", outcome, len(all), p.quick.count(o))
		}
		if err := p.Spool.Start(o.release, o.Task); err == nil {
			t.Errorf("%s: could be built again", outcome)
		}
		p.stop()
	}
}

func TestNoTryBeginsWhenTheFailedOnesTookAsLongAsABuildMay(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry, p.Timeout = 1, 1
	o := h.newTask(t)
	p.quick.failing(o, fault(attest.CauseDisk, "free space"))
	p.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	h.wantOutcome(t, h.sendNew(t), attest.Built)
	if all := h.statements(t, o.release); len(all) != 1 || !all[0].Again().IsZero() || p.quick.count(o) != 1 {
		t.Errorf("%d statements on %d builds, again at %v", len(all), p.quick.count(o), all[0].Again())
	}
}

func TestAReceiptForAReportIsNotTakenForThatOfTheVote(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	for _, early := range []bool{true, false} {
		p := h.newAgent(t)
		o := h.newTask(t)
		p.Retry = shortPause
		begun, goOn := make(chan struct{}), make(chan struct{})
		p.quick.during = func(_ context.Context, job backend.Job, _ *backend.Site) error {
			if job.Version != o.request.Version {
				return nil
			}
			if p.quick.count(o) == 1 {
				return fault(attest.CauseDisk, "free space")
			}
			begun <- struct{}{}
			<-goOn
			return nil
		}
		p.start(t)
		h.send(t, o)
		report := digest(t, h.statement(t, o))
		<-begun
		if early {
			h.publishReceipt(t, h.receipt(t, report))
			testkit.Eventually(t, "receipt for the report", func() bool { return p.has(o, "receipt.json") })
		}
		close(goOn)
		h.awaitOutcome(t, o, attest.Built)
		vote := digest(t, h.outcomes(t, o, attest.Built)[0])
		h.publishReceipt(t, h.receipt(t, report))
		// Receipts come in order: when the next one has worked, that one has been read.
		next := h.sendNew(t)
		h.publishReceipt(t, h.receipt(t, digest(t, h.statement(t, next))))
		testkit.Eventually(t, "next receipt", func() bool { return p.has(next, "receipt.json") })
		if !p.Spool.Waiting(vote) || p.has(o, "receipt.json") {
			t.Errorf("the agent takes its vote for received (receipt for the report early: %v)", early)
		}
		p.stop()
	}
}

func TestAnAgentWhoseSpoolIsFullSaysSoAndBuildsWhenThereIsRoom(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Mount)
	h := newFixture(t, nil)
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=1m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	p := h.newAgentWithSpool(t, filepath.Join(disk, "spool"))
	p.Retry = shortPause
	p.start(t)
	testkit.Eventually(t, "the agent's first files", func() bool { return h.policyRequestCount() > 0 })
	// If the disk fills up while the agent writes its spare file, the agent deletes the
	// partial file, and so makes room again.
	testkit.Eventually(t, "the spare file", func() bool {
		_, err := os.Stat(filepath.Join(disk, "spool", "spare"))
		return err == nil
	})
	ballast := filepath.Join(disk, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 2<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	o := h.sendNew(t)
	if r := h.statement(t, o); r.Outcome != attest.InfraError || r.Cause() != attest.CauseDisk || !strings.Contains(r.Environment[attest.EnvironmentRemedy], "free space") {
		t.Errorf("got %s %v", r.Outcome, r.Environment)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	h.awaitOutcome(t, o, attest.Built)
	if n := len(h.outcomes(t, o, attest.InfraError)); n != 1 {
		t.Errorf("%d reports, want one", n)
	}
}

// As when the disk fails after the file of a statement got its name.
func TestALastWordThatTheAgentTookForUnwrittenIsSent(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry = shortPause
	o := h.newTask(t)
	last := encoded(t, bus.Vote{Envelope: seal(t, h.Rebuilders[0], attest.Rebuild{
		Release: o.release, Rebuilder: name, Outcome: attest.TimedOut, Isolation: attest.IsolationBwrap,
		Source: attest.SHA256([]byte("source")), Started: o.opening.Opened, Finished: o.opening.Opened,
	})})
	p.quick.during = func(context.Context, backend.Job, *backend.Site) error {
		return os.WriteFile(p.path(o, "vote.json"), last.Data(), 0o600)
	}
	p.start(t)
	h.send(t, o)
	h.awaitOutcome(t, o, attest.TimedOut)
	if n := p.quick.count(o); n != 1 {
		t.Errorf("built %d times", n)
	}
}

// The spool is as agents left it that never repeated a build.
func TestABuildThatWasInterruptedIsReportedAndDoneAgain(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	o := h.newTask(t)
	left := open(t, p.spool)
	if err := errors.Join(left.Start(o.release, o.Task), left.Close()); err != nil {
		t.Fatal(err)
	}
	p.Retry = shortPause
	p.start(t)
	if r := h.statement(t, o); r.Outcome != attest.InfraError || r.Cause() != attest.CauseRestart || r.Again().IsZero() {
		t.Errorf("got %s %v", r.Outcome, r.Environment)
	}
	h.send(t, o)
	h.awaitOutcome(t, o, attest.Built)
}

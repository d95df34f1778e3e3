package rebuilder_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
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

package rebuilder_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// quickBackend is a back-end that builds one small file, at once or when a test allows it.
// Its output is random, so that a second build would give a vote for a different set.
type quickBackend struct {
	mu     sync.Mutex
	builds map[string]int // by version
	during func(ctx context.Context, job backend.Job, site *backend.Site) error
	// toolchain is the result of Toolchain.
	toolchain map[string]string
}

func (q *quickBackend) Name() string            { return "quick" }
func (q *quickBackend) Check(backend.Job) error { return nil }
func (q *quickBackend) Fetch(context.Context, backend.Job, *backend.Site) (backend.Inputs, error) {
	return backend.Inputs{{Name: "thing.tar", SHA256: attest.SHA256([]byte("source")), Size: 6}}, nil
}

func (q *quickBackend) Build(ctx context.Context, job backend.Job, site *backend.Site, _ io.Writer) (sandbox.Result, error) {
	q.mu.Lock()
	if q.builds == nil {
		q.builds = map[string]int{}
	}
	q.builds[job.Version]++
	q.mu.Unlock()
	if q.during != nil {
		if err := q.during(ctx, job, site); err != nil {
			return sandbox.Result{}, err
		}
	}
	if err := os.WriteFile(filepath.Join(site.Evidence, "note"), []byte("why"), 0o644); err != nil {
		return sandbox.Result{}, err
	}
	return sandbox.Result{}, os.WriteFile(filepath.Join(site.Out, "thing-"+job.Version), []byte(rand.Text()), 0o644)
}

func (q *quickBackend) Toolchain(context.Context, backend.Job) (map[string]string, error) {
	return q.toolchain, nil
}

func (q *quickBackend) count(o *testTask) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.builds[o.request.Version]
}

// gate makes builds block. Each build sends its version on begun, and continues when it
// receives from open or is canceled.
func (q *quickBackend) gate() (begun chan string, open chan struct{}) {
	begun, open = make(chan string, 100), make(chan struct{})
	q.during = func(ctx context.Context, job backend.Job, _ *backend.Site) error {
		begun <- job.Version
		select {
		case <-open:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return begun, open
}

// faultyBus wraps a bus with hooks that observe tasks and intercept votes. Nil hooks are
// skipped.
type faultyBus struct {
	rebuilder.Bus

	delivered func(bus.TaskMessage) // before the agent sees the task
	handled   func(bus.TaskMessage) // after the agent has handled it
	publish   func(v bus.EncodedVote, send func() error) error
}

func (l *faultyBus) Tasks(ctx context.Context, name string, slots int, handle func(context.Context, bus.TaskMessage)) error {
	return l.Bus.Tasks(ctx, name, slots, func(ctx context.Context, m bus.TaskMessage) {
		if l.delivered != nil {
			l.delivered(m)
		}
		handle(ctx, m)
		if l.handled != nil {
			l.handled(m)
		}
	})
}

func (l *faultyBus) PublishVote(ctx context.Context, name string, votes ...bus.EncodedVote) error {
	if l.publish == nil {
		return l.Bus.PublishVote(ctx, name, votes...)
	}
	for _, v := range votes {
		if err := l.publish(v, func() error { return l.Bus.PublishVote(ctx, name, v) }); err != nil {
			return err
		}
	}
	return nil
}

// testAgent is an agent with its own back-end, bus connection, spool and log.
type testAgent struct {
	rebuilder.Config

	agent  *rebuilder.Agent // once it was started
	quick  *quickBackend
	faults *faultyBus
	spool  string
	log    *logBuffer
	stop   func() // shuts the agent down gracefully, and waits
	ended  chan error
}

// logBuffer is a buffer for log output that is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *logBuffer) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

// has reports whether one line of the log contains all words.
func (j *logBuffer) has(words ...string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for line := range strings.Lines(j.text.String()) {
		all := true
		for _, w := range words {
			all = all && strings.Contains(line, w)
		}
		if all {
			return true
		}
	}
	return false
}

func (j *logBuffer) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// newAgent returns an agent with an empty spool. Call start to run it.
func (h *fixture) newAgent(t *testing.T) *testAgent {
	t.Helper()
	return h.newAgentWithSpool(t, filepath.Join(t.TempDir(), "spool"))
}

// newAgentWithSpool is like newAgent, but uses the given spool, which an earlier agent may
// have left.
func (h *fixture) newAgentWithSpool(t *testing.T, spool string) *testAgent {
	t.Helper()
	trust, err := policy.Pin(h.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	p := &testAgent{quick: &quickBackend{}, spool: spool, log: &logBuffer{}, ended: make(chan error, 1)}
	p.faults = &faultyBus{Bus: h.Connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: name})}
	p.Config = rebuilder.Config{
		Name: name, Key: h.Rebuilders[0], Trust: trust, Bus: p.faults, Slots: 1, Sandbox: noSandbox(t),
		Backends: []backend.Backend{p.quick}, Drain: longTimeout, Log: slog.New(slog.NewTextHandler(p.log, nil)),
	}
	p.stop = func() {}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("agent's log:\n%s", p.log)
		}
	})
	return p
}

func (p *testAgent) start(t *testing.T) *testAgent {
	t.Helper()
	spool, err := rebuilder.OpenSpool(p.spool)
	if err != nil {
		t.Fatal(err)
	}
	p.Spool = spool
	p.Patience = cmp.Or(p.Patience, time.Hour) // tests count statements, and most send no receipts
	agent, err := rebuilder.New(p.Config)
	if err != nil {
		t.Fatal(err)
	}
	agent.ResubscribeAfter(shortPause)
	agent.AskStatusEvery(shortPause)
	p.agent = agent
	ctx, cancel := context.WithCancel(context.Background())
	go func() { p.ended <- agent.Run(ctx) }()
	var once sync.Once
	p.stop = func() {
		once.Do(func() {
			cancel()
			if err := errors.Join(<-p.ended, spool.Close()); err != nil {
				t.Error(err)
			}
		})
	}
	t.Cleanup(p.stop)
	return p
}

// noSandbox returns a sandbox without isolation. It suffices for quickBackend, which starts
// no program, and lets the tests run on any machine.
func noSandbox(t *testing.T) *sandbox.Sandbox {
	t.Helper()
	return sandboxtest.Open(t, sandbox.Config{WorkDir: t.TempDir(), Level: attest.IsolationNone, Insecure: true})
}

// file returns the content of a file of a release in the spool.
func (p *testAgent) file(t *testing.T, o *testTask, name ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(p.path(o, name...))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func (p *testAgent) path(o *testTask, name ...string) string {
	return filepath.Join(append([]string{p.spool, o.release.String()}, name...)...)
}

func (p *testAgent) has(o *testTask, name ...string) bool {
	_, err := os.Lstat(p.path(o, name...))
	return err == nil
}

const shortPause = 50 * time.Millisecond

package rebuilder_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) {
	code := sandboxtest.Run(m)
	if err := goleak.Find(testkit.IgnoreFinalizers()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// longTimeout is for timeouts that no test should reach.
const longTimeout = testkit.Patience

// unimplemented is embedded as a nil value to supply the coordinator methods that no agent
// calls. It is a separate type because the embedded World has a Coordinator field too.
type unimplemented interface{ bus.Coordinator }

// fixture is a real bus under a policy with real keys, and a fake coordinator on it that
// records what it receives and responds as the test configures.
type fixture struct {
	*evidencetest.World
	unimplemented
	bustest.Bus

	conn *bus.Conn // the coordinator's

	mu              sync.Mutex
	messages        []bus.Message
	verified        []attest.Rebuild // the statements of the first messages
	receiptRequests []attest.Digest
	receipts        map[attest.Digest]*attest.Envelope   // receipts to return on request, by statement
	defaultReceipt  func(attest.Digest) *attest.Envelope // for statements that are not in receipts
	policies        []*attest.Envelope
	policyRequests  int // number of policy requests
	policyFailures  int // number of upcoming policy requests that fail
	serial          int // makes each task's version unique

	deposits map[attest.Digest][]byte // the first deposit for each release

	complaints   []bus.ComplainRequest // accepted complaints
	complaintErr *bus.Error            // if not nil, the response to complaints

	note      []byte              // the published checkpoint of World.Log
	edge      []tlog.Hash         // of the tree before its last entry, from right to left
	tamperLog func(*bus.LogReply) // if not nil, modifies replies that contain log entries
	reads     []bus.LogRequest    // requests that were answered with entries
	grown     chan struct{}       // closed when the log has grown

	curious curious
}

var (
	_ bus.Coordinator = (*fixture)(nil)
	// name is the first rebuilder's name, which agents have by default.
	name = "rebuilder-1"
)

func newFixture(t *testing.T, change func(*policy.Policy)) *fixture {
	t.Helper()
	h := &fixture{receipts: map[attest.Digest]*attest.Envelope{}, deposits: map[attest.Digest][]byte{}, grown: make(chan struct{})}
	now := attest.At(time.Now())
	h.World = evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Issued, p.Expires = now-3600, now+30*24*3600
		p.Insecure = true // see noSandbox
		p.Suites[0].MinIsolation = attest.IsolationNone
		p.Suites[0].Backends = []string{"command", "quick", "unknown"}
		p.Coordinators[0].NATS = h.Enrol(t, bus.RoleCoordinator, p.Coordinators[0].Key.Name())
		for i := range p.Rebuilders {
			r := &p.Rebuilders[i]
			r.ValidFrom, r.ValidUntil = now-3600, now+30*24*3600
			r.NATS = h.Enrol(t, bus.RoleRebuilder, r.Key.Name())
		}
		if change != nil {
			change(p)
		}
	}})
	h.StartBus(t, &h.Policy)
	h.conn = h.Connect(t, bus.Identity{Role: bus.RoleCoordinator, Name: h.Coordinator.Name()})
	if err := h.conn.EnsureStreams(t.Context(), bus.StreamOptions{Replicas: 1}); err != nil {
		t.Fatal(err)
	}
	if err := h.conn.EnsureRebuilder(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	testkit.Background(t, func(ctx context.Context) error { return h.conn.ServeAPI(ctx, h) })
	testkit.Background(t, func(ctx context.Context) error { return h.conn.Votes(ctx, 100, h.collect) })
	testkit.Background(t, func(ctx context.Context) error { return h.conn.ServeLog(ctx, h) })
	h.awaitAPI(t)
	return h
}

// awaitAPI waits until the fake coordinator responds. An agent that sent a request earlier
// would retry only after its timeout.
func (h *fixture) awaitAPI(t *testing.T) {
	t.Helper()
	h.AwaitCoordinator(t, bus.Identity{Role: bus.RoleRebuilder, Name: name})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.policyRequests = 0
}

// collect records the votes that the coordinator receives.
func (h *fixture) collect(_ context.Context, batch []bus.Message) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.messages = append(h.messages, batch...)
	return nil
}

// testTask is a signed task with its release id and its parsed statements.
type testTask struct {
	bus.Task

	release attest.Digest
	request attest.Request
	opening attest.Opening
}

// newTask returns a task for the back-end "quick", correctly signed unless changes alter
// it. It does not publish the task.
func (h *fixture) newTask(t *testing.T, changes ...func(*testTask)) *testTask {
	t.Helper()
	h.mu.Lock()
	h.serial++
	version := fmt.Sprintf("1.%d", h.serial)
	h.mu.Unlock()
	o := &testTask{request: attest.Request{
		Publisher: h.Publisher.Name(), Suite: evidencetest.Suite, Source: "thing", Version: version, Architecture: evidencetest.Architecture,
		Recipe: attest.Recipe{
			Backend: "quick", Parameters: map[string]string{},
			Sources: []attest.Source{{Name: "thing.tar", SHA256: attest.SHA256([]byte("source")), Size: 6, URLs: []string{}}},
		},
	}}
	now := attest.At(time.Now())
	o.opening = attest.Opening{
		Coordinator: h.Coordinator.Name(), Policy: h.Version.Digest, PolicySerial: h.Version.Serial,
		Attempt: 1, Nonce: attest.SHA256([]byte(version)), Opened: now, Deadline: now + 3600,
	}
	for _, change := range changes {
		change(o)
	}
	if o.Request == nil {
		o.Request = seal(t, h.Publisher, o.request)
	}
	if o.opening.Request.IsZero() {
		o.opening.Request = o.Request.Digest()
	}
	if o.Opening == nil {
		o.Opening = seal(t, h.Coordinator, o.opening)
	}
	o.release = o.Opening.Digest()
	return o
}

// send publishes tasks.
func (h *fixture) send(t *testing.T, orders ...*testTask) {
	t.Helper()
	for _, o := range orders {
		if err := h.conn.PublishTask(t.Context(), evidencetest.Suite, o.Task); err != nil {
			t.Fatal(err)
		}
	}
}

// sendNew creates a task and publishes it.
func (h *fixture) sendNew(t *testing.T, changes ...func(*testTask)) *testTask {
	t.Helper()
	o := h.newTask(t, changes...)
	h.send(t, o)
	return o
}

type sealer interface {
	Seal(key attest.SigningKey) (*attest.Envelope, error)
}

func seal(t *testing.T, key attest.SigningKey, s sealer) *attest.Envelope {
	t.Helper()
	e, err := s.Seal(key)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func encoded(t *testing.T, v bus.Vote) bus.EncodedVote {
	t.Helper()
	e, err := bus.EncodeVote(v)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// statements verifies the statements received so far, and returns those about release, once
// for each time that they were sent.
func (h *fixture) statements(t *testing.T, release attest.Digest) []attest.Rebuild {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.messages[len(h.verified):] {
		v, err := bus.DecodeVote(m.Data)
		if err != nil {
			t.Fatal(err)
		}
		r, err := attest.OpenRebuild(v.Envelope, h.Policy.RebuilderKey)
		if err != nil {
			t.Fatal(err)
		}
		if built := r.Outcome == attest.Built; built != (len(v.Artifacts) > 0) {
			t.Errorf("statement %s carries %d artifacts", r.Outcome, len(v.Artifacts))
		}
		if err := attest.CheckStates(v.Artifacts, v.States); r.Outcome == attest.Built && err != nil {
			t.Error(err)
		}
		h.verified = append(h.verified, r)
	}
	return slices.DeleteFunc(slices.Clone(h.verified), func(r attest.Rebuild) bool { return r.Release != release })
}

// statement waits for the statement on a release.
func (h *fixture) statement(t *testing.T, o *testTask) attest.Rebuild {
	t.Helper()
	testkit.Eventually(t, "statement on "+o.request.Version, func() bool { return len(h.statements(t, o.release)) > 0 })
	return h.statements(t, o.release)[0]
}

// outcomes returns the statements about o's release whose outcome is want.
func (h *fixture) outcomes(t *testing.T, o *testTask, want attest.Outcome) []attest.Rebuild {
	t.Helper()
	return slices.DeleteFunc(h.statements(t, o.release), func(r attest.Rebuild) bool { return r.Outcome != want })
}

// awaitOutcome waits for a statement with an outcome. It does not count them, because an agent
// sends a statement again until it has a receipt.
func (h *fixture) awaitOutcome(t *testing.T, o *testTask, want attest.Outcome) {
	t.Helper()
	testkit.Eventually(t, "statement with the outcome "+string(want), func() bool { return len(h.outcomes(t, o, want)) > 0 })
}

func (h *fixture) wantOutcome(t *testing.T, o *testTask, want attest.Outcome) {
	t.Helper()
	if r := h.statement(t, o); r.Outcome != want {
		t.Errorf("outcome of %s: got %s, want %s", o.request.Version, r.Outcome, want)
	}
}

// digest returns the digest by which the coordinator identifies the statement r.
func digest(t *testing.T, r attest.Rebuild) attest.Digest {
	t.Helper()
	payload, err := r.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return attest.SHA256(payload)
}

func (h *fixture) receipt(t *testing.T, statements ...attest.Digest) *attest.Envelope {
	t.Helper()
	return seal(t, h.Coordinator, attest.Receipt{
		Coordinator: h.Coordinator.Name(), Rebuilder: name, Issued: attest.At(time.Now()), Counted: statements,
	})
}

func (h *fixture) publishReceipt(t *testing.T, e *attest.Envelope) {
	t.Helper()
	if err := h.conn.PublishReceipt(t.Context(), name, e); err != nil {
		t.Fatal(err)
	}
}

// Withdraw resolves the ambiguity with the embedded World's method of the same name.
func (h *fixture) Withdraw(ctx context.Context, q bus.WithdrawRequest) bus.WithdrawReply {
	return h.unimplemented.Withdraw(ctx, q)
}

func (h *fixture) Deposit(_ context.Context, _ string, d bus.Deposit) (bus.Deposited, *bus.Error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.deposits[d.Release] == nil {
		h.deposits[d.Release] = d.Sealed
	}
	return bus.Deposited{Sealed: h.deposits[d.Release]}, nil
}

// Status reports that the release is unknown. A test that needs states uses
// [testAgent.withStates].
func (*fixture) Status(context.Context, bus.StatusRequest) bus.StatusReply {
	return bus.StatusReply{Error: bus.Errorf(bus.KindNotFound, "no such release")}
}

// RequestedReleases blocks until ctx ends, because no publisher requests outputs.
func (*fixture) RequestedReleases(ctx context.Context, _ int) ([]attest.Digest, *bus.Error) {
	<-ctx.Done()
	return nil, nil
}

func (h *fixture) Complain(_ context.Context, rebuilder string, q bus.ComplainRequest) bus.ComplainReply {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.complaintErr != nil {
		return bus.ComplainReply{Error: h.complaintErr}
	}
	h.complaints = append(h.complaints, q)
	return bus.ComplainReply{Complaint: q.Complaint.Digest()}
}

func (h *fixture) Policies(_ context.Context, q bus.PolicyRequest) bus.PolicyReply {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.policyRequests++
	if h.policyFailures > 0 {
		h.policyFailures--
		return bus.PolicyReply{Error: bus.Errorf(bus.KindUnavailable, "database is away")}
	}
	reply := bus.PolicyReply{Policies: []*attest.Envelope{}}
	for _, e := range h.policies {
		if p, err := policy.ReadHead(e.Payload); err == nil && p.Serial > q.After {
			reply.Policies = append(reply.Policies, e)
		}
	}
	return reply
}

func (h *fixture) Receipts(_ context.Context, _ string, q bus.ReceiptsRequest) bus.ReceiptsReply {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.receiptRequests = append(h.receiptRequests, q.Statements...)
	reply := bus.ReceiptsReply{Envelopes: []*attest.Envelope{}}
	for _, d := range q.Statements {
		e := h.receipts[d]
		if e == nil && h.defaultReceipt != nil {
			e = h.defaultReceipt(d)
		}
		if e != nil {
			reply.Envelopes = append(reply.Envelopes, e)
		}
	}
	return reply
}

func (h *fixture) wasAsked(d attest.Digest) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Contains(h.receiptRequests, d)
}

func (h *fixture) policyRequestCount() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.policyRequests
}

// ReadLog serves World.Log as far as it was published.
func (h *fixture) ReadLog(ctx context.Context, q bus.LogRequest) bus.LogReply {
	for {
		h.mu.Lock()
		reply, grown := bus.LogReply{Checkpoint: h.note}, h.grown
		if q.Newest && len(h.Log.Entries) > 0 {
			q.From = int64(len(h.Log.Entries) - 1)
			for _, x := range slices.Backward(h.edge) {
				reply.Edge = append(reply.Edge, attest.Digest(x))
			}
		}
		if h.note != nil && q.From < int64(len(h.Log.Entries)) {
			reply.Entries = slices.Clone(h.Log.Entries[q.From:])
		}
		news := len(reply.Entries) > 0
		if news {
			h.reads = append(h.reads, q)
		}
		if news && h.tamperLog != nil {
			h.tamperLog(&reply)
		}
		h.mu.Unlock()
		if news || q.WaitSeconds == 0 {
			return reply
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return bus.LogReply{Error: bus.Errorf(bus.KindUnavailable, "stopping")}
		}
	}
}

// log changes the log and publishes a checkpoint.
func (h *fixture) log(t *testing.T, change func(l *evidencetest.Log)) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	change(h.Log)
	h.note = h.Log.Checkpoint(t)
	if n := int64(len(h.Log.Entries)); n > 0 {
		h.edge = h.Log.Prove(t, n-1).Hashes
	}
	close(h.grown)
	h.grown = make(chan struct{})
}

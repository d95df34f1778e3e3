package rebuilder_test

import (
	"bytes"
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
)

// rejection says no to a statement of a rebuilder.
func (h *fixture) rejection(t *testing.T, rebuilder string, statement attest.Digest) *attest.Envelope {
	t.Helper()
	return seal(t, h.Coordinator, attest.Rejection{
		Coordinator: h.Coordinator.Name(), Rebuilder: rebuilder, Issued: attest.At(time.Now()),
		Statement: statement, Code: attest.RejectedNotAllowed, Reason: "for the test",
	})
}

func TestOnlyAWordOfACoordinatorToThisRebuilderEndsTheDuty(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t).start(t)
	o := h.sendNew(t)
	statement := digest(t, h.statement(t, o))
	h.wantOutcome(t, o, attest.Built)

	good := attest.Receipt{Coordinator: h.Coordinator.Name(), Rebuilder: name, Issued: attest.At(time.Now()), Counted: []attest.Digest{statement}}
	others, unknown := good, good
	others.Rebuilder, unknown.Coordinator = "rebuilder-2", "other"
	spoiled := *seal(t, h.Coordinator, good)
	spoiled.Signatures = []attest.Signature{{KeyID: spoiled.Signatures[0].KeyID, Sig: append([]byte{}, spoiled.Signatures[0].Sig...)}}
	spoiled.Signatures[0].Sig[10] ^= 1
	for _, forged := range []*attest.Envelope{
		seal(t, evidencetest.P256Key(t, "impostor", h.Coordinator.Name()), good),
		seal(t, evidencetest.P256Key(t, "coordinator", "other"), unknown),
		&spoiled,
		seal(t, h.Coordinator, others),
		h.rejection(t, "rebuilder-2", statement), // somebody else sent our bytes
		h.newTask(t).Opening,
		seal(t, h.Coordinator, attest.Receipt{ // true, and about another statement
			Coordinator: h.Coordinator.Name(), Rebuilder: name, Issued: attest.At(time.Now()), Counted: []attest.Digest{attest.SHA256([]byte("x"))},
		}),
	} {
		h.publishReceipt(t, forged)
	}
	// Receipts come in order: when the next one has worked, those before have not.
	second := h.sendNew(t)
	h.publishReceipt(t, h.receipt(t, digest(t, h.statement(t, second))))
	testkit.Eventually(t, "second receipt", func() bool { return p.has(second, "receipt.json") })
	if !p.Spool.Waiting(statement) || p.has(o, "receipt.json") {
		t.Error("a forged receipt ended the duty")
	}
	h.publishReceipt(t, seal(t, h.Coordinator, good))
	testkit.Eventually(t, "receipt", func() bool { return !p.Spool.Waiting(statement) && p.has(o, "receipt.json") })
}

func TestARejectionEndsTheDutyAndIsLogged(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t).start(t)
	o := h.sendNew(t)
	h.publishReceipt(t, h.rejection(t, name, digest(t, h.statement(t, o))))
	testkit.Eventually(t, "rejection", func() bool { return p.has(o, "receipt.json") })
	testkit.Eventually(t, "reason in the log", func() bool { return p.log.has("level=WARN", "rejected", "not-allowed", "for the test") })

	// One that the coordinator could not read is named by the message.
	unreadable := h.sendNew(t)
	h.statement(t, unreadable)
	h.mu.Lock()
	message := attest.SHA256(h.messages[len(h.messages)-1].Data)
	h.mu.Unlock()
	h.publishReceipt(t, h.rejection(t, name, message))
	testkit.Eventually(t, "rejection of the message", func() bool { return p.has(unreadable, "receipt.json") && len(p.Spool.Pending(0)) == 0 })
}

func TestAnAgentAsksForReceiptsAndSendsAgainWhatIsUnknown(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	p.start(t)
	known, lost := h.sendNew(t), h.sendNew(t)
	statement := digest(t, h.statement(t, known))
	h.mu.Lock()
	h.receipts[statement] = h.receipt(t, statement)
	h.mu.Unlock()
	testkit.Eventually(t, "the asked-for receipt", func() bool { return p.has(known, "receipt.json") })
	testkit.Eventually(t, "the lost statement again", func() bool { return len(h.statements(t, lost.release)) >= 3 })
	if !h.wasAsked(digest(t, h.statement(t, lost))) {
		t.Error("sent again without a question")
	}
	if n := p.quick.count(lost); n != 1 {
		t.Errorf("built %d times", n)
	}
	h.publishReceipt(t, h.receipt(t, digest(t, h.statement(t, lost))))
	testkit.Eventually(t, "end of the duty", func() bool { return len(p.Spool.Pending(0)) == 0 })
}

func TestWhatTheCoordinatorKnowsIsNotSentAgain(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	h.defaultReceipt = func(d attest.Digest) *attest.Envelope { return h.receipt(t, d) }
	p := h.newAgent(t)
	p.Patience = shortPause
	p.start(t)
	var orders []*testTask
	for range 3 { // the next is sent after the round that asked for the one before
		o := h.sendNew(t)
		testkit.Eventually(t, "the asked-for receipt", func() bool { return p.has(o, "receipt.json") })
		orders = append(orders, o)
	}
	h.statement(t, orders[2])
	for _, o := range orders[:2] {
		if n := len(h.statements(t, o.release)); n != 1 {
			t.Errorf("sent %d times", n)
		}
	}
}

// again delivers each task a second time, when the test says so.
type again struct {
	rebuilder.Bus

	now, ended chan struct{}
}

func (b *again) Tasks(ctx context.Context, name string, slots int, handle func(context.Context, bus.TaskMessage)) error {
	return b.Bus.Tasks(ctx, name, slots, func(ctx context.Context, m bus.TaskMessage) {
		handle(ctx, m)
		<-b.now
		handle(ctx, m)
		b.ended <- struct{}{}
	})
}

func TestATaskThatComesAgainAfterTheReceiptIsNotAnsweredAgain(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	b := &again{p.faults.Bus, make(chan struct{}), make(chan struct{}, 2)}
	p.faults.Bus = b
	p.start(t)
	first := h.sendNew(t)
	h.publishReceipt(t, h.receipt(t, digest(t, h.statement(t, first))))
	testkit.Eventually(t, "receipt", func() bool { return len(p.Spool.Pending(0)) == 0 })
	close(b.now)
	<-b.ended
	h.statement(t, h.sendNew(t))
	if n := len(h.statements(t, first.release)); n != 1 || p.quick.count(first) != 1 {
		t.Errorf("sent %d times, built %d times", n, p.quick.count(first))
	}
}

func TestAStatementThatTheBusRefusedIsSentLater(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	var attempts atomic.Int64
	p.faults.publish = func(_ bus.EncodedVote, send func() error) error {
		if attempts.Add(1) <= 3 {
			return bus.Errorf(bus.KindUnavailable, "bus is away")
		}
		return send()
	}
	p.start(t)
	o := h.sendNew(t)
	h.wantOutcome(t, o, attest.Built)
	if n := p.quick.count(o); n != 1 {
		t.Errorf("built %d times", n)
	}
}

func TestWhatIsSentIsWhatTheSpoolHolds(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	p.start(t)
	o := h.sendNew(t)
	h.wantOutcome(t, o, attest.Built)
	// Without a receipt it comes once more, from the disk.
	testkit.Eventually(t, "statement sent again", func() bool { return len(h.statements(t, o.release)) > 1 })
	kept := p.file(t, o, "vote.json")
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.messages {
		if !bytes.Equal(m.Data, kept) {
			t.Errorf("sent %s, kept %s", m.Data, kept)
		}
	}
}

func TestOneStatementThatCannotBeSentDoesNotKeepTheOthers(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	bad := h.newTask(t)
	var mu sync.Mutex
	first := map[attest.Digest]bool{}
	p.faults.publish = func(m bus.EncodedVote, send func() error) error {
		mu.Lock()
		defer mu.Unlock()
		v, err := bus.DecodeVote(m.Data())
		if err != nil {
			return err
		}
		r, err := attest.ParseRebuild(v.Envelope.Payload)
		if err != nil || r.Release == bad.release || !first[r.Release] {
			first[r.Release] = true
			return bus.Errorf(bus.KindInvalid, "too large for the test")
		}
		return send()
	}
	p.start(t)
	good := []*testTask{h.newTask(t), h.newTask(t), h.newTask(t)}
	h.send(t, append(good, bad)...)
	for _, o := range good {
		h.wantOutcome(t, o, attest.Built)
	}
}

func TestReceiptsOfANewCoordinatorCountOnceThePolicyNamesIt(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	p.start(t)
	o := h.sendNew(t)
	statement := digest(t, h.statement(t, o))
	next := evidencetest.P256Key(t, "coordinator", "next")
	h.mu.Lock()
	h.policies = []*attest.Envelope{h.successor(t, func(pol *policy.Policy) {
		pol.Coordinators = []policy.Party{{Key: next.VerifierKey, NATS: pol.Coordinators[0].NATS}}
	})}
	h.receipts[statement] = seal(t, next, attest.Receipt{
		Coordinator: next.Name(), Rebuilder: name, Issued: attest.At(time.Now()), Counted: []attest.Digest{statement},
	})
	h.mu.Unlock()
	testkit.Eventually(t, "receipt of the new coordinator", func() bool { return p.has(o, "receipt.json") })
}

func TestAgentsOfOneRebuilderShareReceiptsHarmlessly(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	parties := []*testAgent{h.newAgent(t), h.newAgent(t)}
	begun, open := make(chan string, 2), make(chan struct{})
	for _, p := range parties {
		p.Patience = shortPause
		b, o := p.quick.gate()
		go func() {
			select {
			case v := <-b:
				begun <- v
			case <-t.Context().Done():
			}
			select {
			case <-open:
				close(o)
			case <-t.Context().Done():
			}
		}()
		p.start(t)
	}
	orders := []*testTask{h.sendNew(t), h.sendNew(t)}
	<-begun
	<-begun
	close(open) // each agent has one of the two
	for _, o := range orders {
		h.wantOutcome(t, o, attest.Built)
	}
	// Whichever agent gets a pushed receipt, the other one asks.
	for _, o := range orders {
		d := digest(t, h.statement(t, o))
		e := h.receipt(t, d)
		h.mu.Lock()
		h.receipts[d] = e
		h.mu.Unlock()
		h.publishReceipt(t, e)
	}
	for _, p := range parties {
		testkit.Eventually(t, "end of both duties", func() bool { return len(p.Spool.Pending(0)) == 0 })
		if p.quick.count(orders[0])+p.quick.count(orders[1]) != 1 {
			t.Error("the agents did not share the work")
		}
		if p.log.has("level=ERROR") || p.log.has("ignored") {
			t.Error("another agent's receipt is trouble")
		}
	}
}

func TestAfterARestoreTheStatementsAreReplayed(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	spool := filepath.Join(t.TempDir(), "spool")
	p := h.newAgentWithSpool(t, spool).start(t)
	o := h.sendNew(t)
	statement := digest(t, h.statement(t, o))
	h.publishReceipt(t, h.receipt(t, statement))
	testkit.Eventually(t, "receipt", func() bool { return p.has(o, "receipt.json") })
	receipt := string(p.file(t, o, "receipt.json"))
	p.stop()

	p = h.newAgentWithSpool(t, spool).start(t) // an ordinary restart resends nothing
	if n := len(p.Spool.Pending(0)); n != 0 {
		t.Errorf("%d statements pending after a receipt", n)
	}
	if err := p.Spool.Replay(); err != nil {
		t.Fatal(err)
	}
	p.stop()
	p = h.newAgentWithSpool(t, spool)
	p.Patience = shortPause
	p.start(t)
	before := len(h.statements(t, o.release))
	if err := p.Spool.Replay(); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the statement again", func() bool { return len(h.statements(t, o.release)) > before })
	h.publishReceipt(t, h.rejection(t, name, statement)) // too late for the restored coordinator
	testkit.Eventually(t, "end of the duty", func() bool { return len(p.Spool.Pending(0)) == 0 })
	if string(p.file(t, o, "receipt.json")) != receipt {
		t.Error("the first receipt was replaced")
	}
}

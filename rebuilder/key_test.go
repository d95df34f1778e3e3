package rebuilder_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
)

// keyInAgent moves the test agent's key to an ssh-agent that is not running. back starts
// that.
func (p *testAgent) keyInAgent(t *testing.T) (agent *sshagenttest.Agent, back func()) {
	t.Helper()
	private := evidencetest.Ed25519("rebuilder " + name)
	agent = sshagenttest.New(t)
	agent.Stop()
	held, err := sshagent.Select(sshagenttest.PublicKey(t, private), agent.Socket)
	if err == nil {
		p.Key, err = attest.NewSigningKey(name, held)
	}
	if err != nil {
		t.Fatal(err)
	}
	return agent, func() {
		agent.Start("")
		agent.Add(private)
	}
}

func TestAVoteAndAComplaintWaitForTheSSHAgent(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	agent, back := p.keyInAgent(t)
	p.start(t)
	o := h.sendNew(t)
	testkit.Eventually(t, "the reason", func() bool { return p.log.has("waiting for ssh-agent", "start ssh-agent") })
	back()
	vote := h.statement(t, o)
	if vote.Outcome != attest.Built || p.quick.count(o) != 1 {
		t.Fatalf("outcome %s after %d builds, expected a vote after one", vote.Outcome, p.quick.count(o))
	}

	agent.Stop()
	h.publishReceipt(t, h.receipt(t, digest(t, vote)))
	h.decide(t, o)
	testkit.Eventually(t, "the reason", func() bool { return p.log.has("waiting for ssh-agent to sign a complaint") })
	back()
	testkit.Eventually(t, "the complaint", func() bool { return len(h.complained()) > 0 })
}

func TestASingleRunFailsIfItCannotSignAComplaint(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	agent, back := p.keyInAgent(t)
	back()
	p.start(t)
	o := h.sendNew(t)
	vote := h.statement(t, o)
	agent.Stop()
	h.publishReceipt(t, h.receipt(t, digest(t, vote)))
	h.decide(t, o)
	testkit.Eventually(t, "the reason", func() bool { return p.log.has("waiting for ssh-agent to sign a complaint") })
	p.stop()

	var err error
	if p.Spool, err = rebuilder.OpenSpool(p.spool); err != nil {
		t.Fatal(err)
	}
	defer p.Spool.Close()
	single, err := rebuilder.New(p.Config)
	if err != nil {
		t.Fatal(err)
	}
	if err := single.ComplainOnce(t.Context()); !errors.Is(err, sshagent.ErrUnavailable) {
		t.Errorf("got %v, expected an unavailable key", err)
	}
	back()
	if err := single.ComplainOnce(t.Context()); err != nil || len(h.complained()) == 0 {
		t.Errorf("got %v and %d complaints, expected one", err, len(h.complained()))
	}
}

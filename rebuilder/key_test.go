package rebuilder_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/sshagent"
	"github.com/reprosign/reprosign/internal/sshagent/sshagenttest"
)

// keyInAgent moves the party's key to an ssh-agent that is not running. back starts that.
func (p *party) keyInAgent(t *testing.T) (agent *sshagenttest.Agent, back func()) {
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
	h := newHouse(t, nil)
	p := h.party(t)
	p.Patience = moment
	agent, back := p.keyInAgent(t)
	p.start(t)
	o := h.sent(t)
	eventually(t, "the reason", func() bool { return p.log.has("waiting for ssh-agent", "start ssh-agent") })
	back()
	vote := h.statement(t, o)
	if vote.Outcome != attest.Built || p.quick.count(o) != 1 {
		t.Fatalf("outcome %s after %d builds, expected a vote after one", vote.Outcome, p.quick.count(o))
	}

	agent.Stop()
	h.push(t, h.receipt(t, digest(t, vote)))
	h.decide(t, o)
	eventually(t, "the reason", func() bool { return p.log.has("waiting for ssh-agent to sign a complaint") })
	back()
	eventually(t, "the complaint", func() bool { return len(h.complained()) > 0 })
}

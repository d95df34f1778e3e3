package rebuilder_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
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

// later is the next policy, with a member that only a later program knows.
func (h *fixture) later(t *testing.T) *attest.Envelope {
	t.Helper()
	next := h.Policy
	next.Serial, next.Previous = next.Serial+1, h.Version.Digest
	return h.SealLater(t, next, evidencetest.LaterFormat())
}

func (h *fixture) serve(policies ...*attest.Envelope) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.policies = policies
}

// wantHalted checks what an operator sees of an agent that has halted.
func (p *testAgent) wantHalted(t *testing.T) {
	t.Helper()
	next := evidencetest.LaterAdvice()
	if err := p.agent.Ready(t.Context()); !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), next) {
		t.Errorf("readiness: %v", err)
	}
	testkit.Eventually(t, "word in the log on what to install", func() bool { return p.log.has("level=ERROR", "halted", next) })
	registry := prometheus.NewRegistry()
	registry.MustRegister(p.agent.Collectors()...)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "reprosign_rebuilder_halted" && f.GetMetric()[0].GetGauge().GetValue() != 1 {
			t.Error("the metric does not say so")
		}
	}
}

func TestAnAgentHaltsAtAPolicyThatItCannotReadUntilALaterProgramDoes(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience, p.Drain, p.Retry = shortPause, time.Hour, shortPause
	begun, _ := p.quick.gate()
	p.start(t)
	building := h.sendNew(t)
	<-begun
	h.serve(h.later(t))
	testkit.Eventually(t, "halt", func() bool { return p.agent.Ready(t.Context()) != nil })
	p.wantHalted(t)
	testkit.Eventually(t, "end of the build", func() bool { return p.log.has("build ended", building.release.String()) })
	p.stop()
	if !p.has(building) || p.has(building, "vote.json") {
		t.Error("a statement was signed on the build that was cut off")
	}

	// A coordinator that tells it less does not bring it back to work.
	h.serve()
	p = h.newAgentWithSpool(t, p.spool).start(t)
	p.wantHalted(t)
	old := h.sendNew(t)
	p.stop() // an agent that works reports first what was cut off
	if p.has(building, "vote.json") || p.quick.count(old) != 0 || len(h.statements(t, building.release)) != 0 {
		t.Error("an agent that has halted goes on")
	}

	// A later program can read the policy: here one that can be read is in its place.
	successor := h.successor(t, nil)
	data, err := successor.Encode()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(p.spool, "policies", "unreadable.json")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	p = h.newAgentWithSpool(t, p.spool).start(t)
	h.wantOutcome(t, h.sendNew(t, func(o *testTask) { o.opening.Policy, o.opening.PolicySerial = successor.Digest(), 2 }), attest.Built)
	for _, release := range []attest.Digest{building.release, old.release} {
		testkit.Eventually(t, "refusal", func() bool { return p.log.has("task refused", release.String(), "superseded by policy 2") })
	}
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file is still there: %v", err)
	}
}

func TestNobodyHaltsAnAgentWithAPolicyOfTheirOwn(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = shortPause
	p.start(t)
	alone := h.later(t)
	alone.Signatures = alone.Signatures[:1]
	h.serve(alone)
	testkit.Eventually(t, "refusal", func() bool { return p.log.has("refreshing policies failed", "too few admins signed the policy") })
	h.wantOutcome(t, h.sendNew(t), attest.Built)
	if err := p.agent.Ready(t.Context()); err != nil {
		t.Errorf("halted: %v", err)
	}
}

// Its admins of before had signed, those that it brings had not: nobody could see that.
func TestAPolicyThatProvesToBeADraftIsForgotten(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	dir := filepath.Join(t.TempDir(), "spool")
	spool, trust := open(t, dir), pin(t, h.Envelope)
	if err := errors.Join(spool.Recall(trust), spool.Learn(trust, h.later(t)), spool.Close()); !errors.Is(err, policy.ErrUnreadable) {
		t.Fatalf("got %v", err)
	}
	draft := h.successor(t, func(p *policy.Policy) {
		p.Admins.Keys = []attest.VerifierKey{p.Admins.Keys[0], evidencetest.Ed25519Key(t, "admin", "newcomer").VerifierKey}
	})
	data, err := draft.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "policies", "unreadable.json"), data, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		trust := pin(t, h.Envelope)
		if err := recalled(t, dir, trust); err != nil || trust.Newest().Serial != 1 {
			t.Errorf("policy %d in force, %v", trust.Newest().Serial, err)
		}
	}
}

func TestANewerPinnedPolicySupersedesOneThatCannotBeRead(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	dir := filepath.Join(t.TempDir(), "spool")
	spool, trust := open(t, dir), pin(t, h.Envelope)
	if err := errors.Join(spool.Recall(trust), spool.Learn(trust, h.later(t)), spool.Close()); !errors.Is(err, policy.ErrUnreadable) {
		t.Fatalf("got %v", err)
	}
	if err := recalled(t, dir, pin(t, h.Envelope)); !errors.Is(err, policy.ErrUnreadable) {
		t.Errorf("the same policy pinned: %v", err)
	}
	third := h.successor(t, func(p *policy.Policy) { p.Serial, p.Previous = 3, attest.SHA256([]byte("unseen")) })
	for _, pinned := range []*attest.Envelope{third, h.Envelope} {
		trust := pin(t, pinned)
		if err := recalled(t, dir, trust); err != nil || trust.Newest().Serial != 3 {
			t.Errorf("policy %d in force, %v", trust.Newest().Serial, err)
		}
	}
}

package rebuilder_test

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTasksThatCouldNeverBeDecidedAreRefusedAndNothingIsBuilt(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(p *policy.Policy) {
		// The publisher may not use this further suite.
		foreign := p.Suites[0]
		foreign.Name = "foreign"
		foreign.Certificates = []policy.Certificate{{Fingerprint: evidencetest.Certify(t, "foreign").Fingerprint(), Use: policy.UseArtifacts}}
		p.Suites = append([]policy.Suite{foreign}, p.Suites...)
		p.Publishers[0].Suites = []string{evidencetest.Suite}
	})
	other := evidencetest.P256Key(t, "coordinator", "other")
	impostor := evidencetest.P256Key(t, "impostor", h.Coordinator.Name())
	stranger := evidencetest.Ed25519Key(t, "stranger", h.Publisher.Name())
	cases := map[string]struct {
		change func(*testTask)
		why    string
	}{
		"coordinator that the policy does not know": {func(o *testTask) {
			o.opening.Coordinator, o.Request = other.Name(), seal(t, h.Publisher, o.request)
			o.opening.Request = o.Request.Digest()
			o.Opening = seal(t, other, o.opening)
		}, "coordinator \\\"other\\\""},
		"foreign key under the coordinator's name": {func(o *testTask) {
			o.Request = seal(t, h.Publisher, o.request)
			o.opening.Request = o.Request.Digest()
			o.Opening = seal(t, impostor, o.opening)
		}, "signature"},
		"foreign key under the publisher's name": {func(o *testTask) { o.Request = seal(t, stranger, o.request) }, "signature"},
		"opening of another request":             {func(o *testTask) { o.opening.Request = attest.SHA256([]byte("other")) }, "opening names a different request"},
		"request instead of an opening":          {func(o *testTask) { o.Opening = seal(t, h.Publisher, o.request) }, "opening"},
		"policy that does not follow": {func(o *testTask) {
			o.opening.Policy = attest.SHA256([]byte("policy"))
		}, "does not follow from the pinned policy"},
		"back-end not admitted":     {func(o *testTask) { o.request.Recipe.Backend = "debian" }, "does not build with back-end"},
		"suite not the publisher's": {func(o *testTask) { o.request.Suite = "foreign" }, "may not request releases of suite"},
		"architecture of nobody":    {func(o *testTask) { o.request.Architecture = "s390x" }, "s390x"},
		"deadline passed": {func(o *testTask) {
			o.opening.Opened, o.opening.Deadline = o.opening.Opened-100, o.opening.Opened-1
		}, "has passed"},
		"deadline later than the suite's": {func(o *testTask) { o.opening.Deadline += 2 }, "is later than suite"},
	}
	p := h.newAgent(t)
	var mu sync.Mutex
	deliveries := map[attest.Digest]int{}
	p.faults.delivered = func(m bus.TaskMessage) {
		mu.Lock()
		defer mu.Unlock()
		deliveries[m.Opening.Digest()]++
	}
	p.start(t)
	orders := map[string]*testTask{}
	for what, c := range cases {
		orders[what] = h.sendNew(t, c.change)
	}
	last := h.sendNew(t)
	h.wantOutcome(t, last, attest.Built)
	for what, c := range cases {
		o := orders[what]
		testkit.Eventually(t, "refusal: "+what, func() bool { return p.log.has("task refused", o.release.String(), c.why) })
		if n := p.quick.count(o); n != 0 || p.has(o) || len(h.statements(t, o.release)) != 0 {
			t.Errorf("%s: built %d times, in the spool %v", what, n, p.has(o))
		}
		mu.Lock()
		if n := deliveries[o.release]; n != 1 {
			t.Errorf("%s: delivered %d times, want once", what, n)
		}
		mu.Unlock()
	}
}

// successor signs a changed policy that follows the fixture's.
func (h *fixture) successor(t *testing.T, change func(*policy.Policy)) *attest.Envelope {
	t.Helper()
	next := h.Policy
	next.Serial, next.Previous = next.Serial+1, h.Version.Digest
	if change != nil {
		change(&next)
	}
	return h.Seal(t, next)
}

func TestAnUnknownPolicyIsAskedForUntilItIsKnownAndThenTheOnlyOne(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = longTimeout
	p.start(t)
	testkit.Eventually(t, "the agent's first question for policies", func() bool { return h.policyRequestCount() > 0 })
	before, successor := h.newTask(t), h.successor(t, nil)
	h.mu.Lock()
	h.policies, h.policyFailures = []*attest.Envelope{successor}, 1
	h.mu.Unlock()
	o := h.sendNew(t, func(o *testTask) { o.opening.Policy, o.opening.PolicySerial = successor.Digest(), 2 })
	h.wantOutcome(t, o, attest.Built)
	if !p.log.has("task postponed", o.release.String(), "database is away") || h.policyRequestCount() < 3 {
		t.Errorf("%d questions for policies", h.policyRequestCount())
	}

	// What the old policy's keys open is void from now on.
	h.send(t, before)
	testkit.Eventually(t, "refusal", func() bool { return p.log.has("task refused", before.release.String(), "superseded by policy 2") })
	if p.quick.count(before) != 0 {
		t.Error("a release under a superseded policy was built")
	}
}

func TestATaskWaitsWhileItsPolicyCannotBeStored(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t).start(t)
	// A directory in the place of the file stands for a full disk.
	file := filepath.Join(p.spool, "policies", "2.json")
	if err := os.Mkdir(file, 0o700); err != nil {
		t.Fatal(err)
	}
	successor := h.successor(t, nil)
	h.serve(successor)
	o := h.sendNew(t, func(o *testTask) { o.opening.Policy, o.opening.PolicySerial = successor.Digest(), 2 })
	testkit.Eventually(t, "the postponed task", func() bool { return p.log.has("task postponed", o.release.String(), "storing policy") })
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	h.wantOutcome(t, o, attest.Built)
}

func TestAnAgentRefusesWhatItsOwnKeyCannotVoteOn(t *testing.T) {
	t.Parallel()
	now := attest.At(time.Now())
	for what, c := range map[string]struct {
		change func(*policy.Policy)
		why    string
	}{
		"key not valid any more": {func(p *policy.Policy) { p.Rebuilders[0].ValidUntil = now - 1 }, "lets rebuilder rebuilder-1 vote from"},
		"policy expired":         {func(p *policy.Policy) { p.Expires = now - 1 }, "expired"},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			h := newFixture(t, c.change)
			p := h.newAgent(t).start(t)
			o := h.sendNew(t)
			testkit.Eventually(t, "refusal", func() bool { return p.log.has("task refused", o.release.String(), c.why) })
			if p.quick.count(o) != 0 {
				t.Error("built all the same")
			}
		})
	}
}

func TestAnAgentWithAReplacedKeySaysSoAndBuildsTheTaskWithTheNewOne(t *testing.T) {
	t.Parallel()
	h, key := newFixture(t, nil), evidencetest.Ed25519Key(t, "new", name)
	successor := h.successor(t, func(p *policy.Policy) { p.Rebuilders[0].Key = key.VerifierKey })
	h.serve(successor)
	old := h.newAgent(t).start(t)
	o := h.sendNew(t, func(o *testTask) { o.opening.Policy, o.opening.PolicySerial = successor.Digest(), 2 })
	testkit.Eventually(t, "the postponed task", func() bool {
		return old.log.has("task postponed", o.release.String(), key.VerifierKey.String()+" for rebuilder "+name)
	})
	old.stop() // at once: after a second delivery, the task would wait for long

	fixed := h.newAgent(t) // it has yet to learn of the policy
	fixed.Key = key
	fixed.start(t)
	if err := fixed.agent.CheckKey(t.Context()); err != nil {
		t.Error(err)
	}
	testkit.Eventually(t, "the build", func() bool { return fixed.quick.count(o) == 1 })

	again := h.newAgentWithSpool(t, old.spool)
	l := &listener{faultyBus: again.faults}
	again.Bus = l
	again.start(t)
	testkit.Eventually(t, "a heartbeat", func() bool { return len(l.all()) > 0 })
	if state := l.all()[0].State; !state.WrongKey || again.agent.CheckKey(t.Context()) == nil {
		t.Errorf("the agent with the old key is ready, or does not say that it is not: %+v", state)
	}
}

func TestATaskOfAnotherArchitectureIsPassedOverWithoutAWarning(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(p *policy.Policy) {
		p.Rebuilders[1].Architectures = []string{"amd64", "s390x"}
		p.Rebuilders[2].Architectures = []string{"amd64", "s390x"}
	})
	p := h.newAgent(t).start(t)
	foreign := h.sendNew(t, func(o *testTask) { o.request.Architecture = "s390x" })
	testkit.Eventually(t, "the task", func() bool { return p.log.has("task passed over", foreign.release.String(), "s390x") })
	if p.quick.count(foreign) != 0 {
		t.Error("the release was built")
	}
}

// The operator's previous key has voted on such a release, and a second result would contradict it.
func TestANewKeyDoesNotBuildAReleaseThatWasOpenedBeforeItsTime(t *testing.T) {
	t.Parallel()
	rotated := attest.At(time.Now())
	h := newFixture(t, func(p *policy.Policy) { p.Rebuilders[0].ValidFrom = rotated })
	p := h.newAgent(t).start(t)
	o := h.sendNew(t, func(o *testTask) {
		earlier := o.opening.Opened - rotated + 1
		o.opening.Opened -= earlier
		o.opening.Deadline -= earlier
	})
	testkit.Eventually(t, "refusal", func() bool { return p.log.has("task refused", o.release.String(), "was opened before") })
	if p.quick.count(o) != 0 {
		t.Error("the release was built")
	}
}

func TestANewRebuilderPassesOverTheTasksFromBeforeItWasAdded(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil) // the bus takes its parties from this first policy
	without := h.successor(t, func(p *policy.Policy) {
		p.Rebuilders = p.Rebuilders[1:]
		p.Suites = slices.Clone(p.Suites)
		for i := range p.Suites {
			p.Suites[i].Rebuilders = slices.DeleteFunc(slices.Clone(p.Suites[i].Rebuilders), func(r string) bool { return r == name })
		}
	})
	h.serve(without, h.successor(t, func(p *policy.Policy) { p.Serial, p.Previous = 3, without.Digest() }))
	p := h.newAgent(t).start(t)
	old := h.sendNew(t, func(o *testTask) { o.opening.Policy, o.opening.PolicySerial = without.Digest(), 2 })
	testkit.Eventually(t, "the task", func() bool { return p.log.has("task passed over", old.release.String(), "has no rebuilder") })
}

func TestATaskOfAnotherSuiteIsPassedOverWithoutAWarning(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(p *policy.Policy) { p.Suites[0].Rebuilders = p.Suites[0].Rebuilders[1:] })
	p := h.newAgent(t).start(t)
	foreign := h.sendNew(t)
	testkit.Eventually(t, "the task", func() bool { return p.log.has("task passed over", foreign.release.String(), "does not vote on amd64") })
	if p.quick.count(foreign) != 0 {
		t.Error("the release was built")
	}
}

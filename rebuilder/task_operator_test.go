package rebuilder_test

import (
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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

package rebuilder_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestATaskOfAnotherArchitectureIsPassedOverWithoutAWarning(t *testing.T) {
	t.Parallel()
	h := newHouse(t, func(p *policy.Policy) {
		p.Rebuilders[1].Architectures = []string{"amd64", "s390x"}
		p.Rebuilders[2].Architectures = []string{"amd64", "s390x"}
	})
	p := h.party(t).start(t)
	foreign := h.sent(t, func(o *order) { o.request.Architecture = "s390x" })
	testkit.Eventually(t, "the task", func() bool { return p.log.has("task passed over", foreign.release.String(), "s390x") })
	if p.quick.count(foreign) != 0 {
		t.Error("the release was built")
	}
}

// The operator's previous key has voted on such a release, and a second result would contradict it.
func TestANewKeyDoesNotBuildAReleaseThatWasOpenedBeforeItsTime(t *testing.T) {
	t.Parallel()
	rotated := attest.At(time.Now())
	h := newHouse(t, func(p *policy.Policy) { p.Rebuilders[0].ValidFrom = rotated })
	p := h.party(t).start(t)
	o := h.sent(t, func(o *order) {
		earlier := o.opening.Opened - rotated + 1
		o.opening.Opened -= earlier
		o.opening.Deadline -= earlier
	})
	testkit.Eventually(t, "refusal", func() bool { return p.log.has("task refused", o.release.String(), "was opened before") })
	if p.quick.count(o) != 0 {
		t.Error("the release was built")
	}
}

//go:build e2e

package cycle_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// settleFromQuorum returns the change of a policy that counts a settle time from the quorum.
func settleFromQuorum(settle policy.Seconds) func(*policy.Policy) {
	return func(p *policy.Policy) { p.Suites[0].Settle, p.Suites[0].SettleFromQuorum = settle, true }
}

// The votes say that the builds took an hour, which is far longer than the settle time. When a release
// that was opened later is signed, the settle time has certainly passed since the first opening.
func TestE2ETheThirdOperatorHoldsABuildThatTakesLongerThanTheSettleTime(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: settleFromQuorum(1)})
	slow := h.Submit(t, h.Request(t, "1.0", nil))
	for _, key := range h.Rebuilders[:2] {
		vote := h.Statement(t, slow, key, harness.Build(t, "1.0", ""), func(r *attest.Rebuild) { r.Finished += 3600 })
		h.Deliver(t, harness.Message(t, key.Name(), vote))
	}
	fast := h.Submit(t, h.Request(t, "2.0", nil))
	for _, key := range h.Rebuilders[:2] {
		h.Publish(t, key.Name(), h.Statement(t, fast, key, harness.Build(t, "2.0", "")))
	}
	h.AwaitState(t, fast, bus.StateSigned)

	third := h.Rebuilders[2]
	h.Publish(t, third.Name(), h.Statement(t, slow, third, harness.Build(t, "1.0", "other")))

	h.AwaitState(t, slow, bus.StateHeld)
}

func TestE2EASilentOperatorDoesNotMakeAReleaseExpireThatSettlesFromTheQuorum(t *testing.T) {
	t.Parallel()
	const deadline = 8
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) {
		settleFromQuorum(1)(p)
		p.Suites[0].Deadline = deadline
	}})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	for _, key := range h.Rebuilders[:2] {
		h.Publish(t, key.Name(), h.Statement(t, release, key, harness.Build(t, "1.0", ""), func(r *attest.Rebuild) { r.Finished += 3600 }))
	}
	h.AwaitState(t, release, bus.StateSigned)
}

package policy

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// settleDeadline is when n operators that agree wait no longer for those who have not answered (rule 12
// of [Evaluate]). The caller has checked that n agree, and that the suite tolerates the dissent.
//
// The time of the quorum comes from the rebuilders' clocks, and the deadline from the coordinator.
// Neither can end the wait earlier than the settle time after the opening.
func (t *tally) settleDeadline() attest.Time {
	wait := t.suite.Settle.Duration()
	afterOpening := t.c.Opening.Opened.Add(wait)
	if !t.suite.SettleFromQuorum || wait == 0 {
		return afterOpening
	}
	// The wait ends at the deadline, so that a silent operator cannot make the release expire.
	afterQuorum := min(t.quorumTime().Add(wait), t.c.Opening.Deadline)
	return max(afterOpening, afterQuorum)
}

// quorumTime is when the n-th of the agreeing operators finished its build, as its vote says.
// A further vote can only make that time earlier, so no surplus voter can delay the release.
func (t *tally) quorumTime() attest.Time {
	var finished []attest.Time
	for i := range t.operators {
		o := &t.operators[i]
		if o.class == classAgree {
			finished = append(finished, o.finished)
		}
	}
	slices.Sort(finished)
	return finished[t.suite.Threshold-1]
}

package policy

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// settleDeadline returns the time at which a quorum stops waiting for the operators that
// have not answered (rule 12 of [Evaluate]). The caller must have checked that at least n
// operators agree, and that the suite tolerates the dissent.
//
// The quorum's time comes from the rebuilders' clocks, and the deadline from the
// coordinator. Neither can end the wait before the settle time has passed since the
// opening.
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

// quorumTime returns the time at which the n-th agreeing operator finished its build,
// according to its vote. A further vote can only make that time earlier, so a voter beyond
// the quorum cannot delay the release.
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

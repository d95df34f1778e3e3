package policy

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// settleDeadline returns the time at which a release that has its quorum stops waiting for
// the operators that have not answered (rule 12 of [Evaluate]). The length of that wait is
// the suite's settle time. The caller must have checked that the agreeing operators reach
// the threshold, and that the suite tolerates those who disagree.
//
// With SettleFromQuorum, the wait depends on times that the rebuilders and the coordinator
// choose: the ends of the builds and the release's deadline. The result is therefore never
// earlier than the settle time after the release was opened.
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

// quorumTime returns the time at which as many agreeing operators as the threshold requires
// had finished their builds, according to their votes. A further agreeing vote can only
// make that time earlier, so it cannot delay the release.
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

package policy

import (
	"bytes"

	"github.com/reprosign/reprosign/attest"
)

// ending is how the builds of a rebuilder without a vote ended. A higher value is more hopeful:
// another attempt can help against everything but endedFailed.
//
// Among one rebuilder's reports the least hopeful counts, because a try that got past a fault of
// the machine says more about the source. Among an operator's rebuilders the most hopeful counts.
type ending int

const (
	noFailure ending = iota
	endedFailed
	endedTimedOut
	endedErrored
)

func endingOf(o attest.Outcome) ending {
	switch o {
	case attest.InfraError, attest.FetchFailed:
		return endedErrored
	case attest.TimedOut:
		return endedTimedOut
	case attest.BuildFailed:
		return endedFailed
	case attest.Built:
	}
	return noFailure
}

// after orders reports by the end of their builds, and then by digest, so that
// the order in which the caller lists them does not matter.
func (v *Vote) after(other *Vote) bool {
	if v.Finished != other.Finished {
		return v.Finished > other.Finished
	}
	return bytes.Compare(v.Statement[:], other.Statement[:]) > 0
}

// willRetry reports whether an operator without vote tries again in this attempt.
func (t *tally) willRetry(o *operator) bool {
	return o.retriesBuild && (o.class == classErrored || o.class == classFailed)
}

// lateResult is what a statement says that came after the votes were closed. Among several
// such statements, the highest value counts.
type lateResult int

const (
	lateNone lateResult = iota
	lateFailure
	lateAgrees
	lateDiffers
	lateEquivocates // its operator voted for another set before
)

// addLateStatements notes the statements that came too late to count. They change only views and explanations.
func (t *tally) addLateStatements() {
	reference := t.candidate
	if t.agree == 0 && reference.IsZero() {
		// No operator agreed in time, so the late votes are compared with one another.
		reference = t.lowestLateSet()
	}
	for i := range t.c.Late {
		t.addLateStatement(&t.c.Late[i], reference)
	}
}

// lowestLateSet returns the lowest digest among the late votes' sets that fit the claim, or zero.
// Choosing the lowest makes the result independent of the votes' order.
func (t *tally) lowestLateSet() attest.Digest {
	var lowest attest.Digest
	for _, v := range t.c.Late {
		if v.Set.IsZero() || !t.fitsClaim(v.Set) {
			continue
		}
		if lowest.IsZero() || bytes.Compare(v.Set[:], lowest[:]) < 0 {
			lowest = v.Set
		}
	}
	return lowest
}

// addLateStatement notes a statement that came too late to count.
func (t *tally) addLateStatement(v *Vote, reference attest.Digest) {
	i := t.rebuilderIndex(v.Rebuilder)
	if t.reasonToIgnore(v, i) != "" {
		return
	}
	s := &t.rebuilders[i]
	o := &t.operators[s.operator]
	if o.set.IsZero() {
		o.set = v.Set // the count is over, so this cannot change the outcome
	}
	result := lateFailure
	switch {
	case v.Outcome != attest.Built:
		s.ended = max(s.ended, endingOf(v.Outcome))
	case v.Set != o.set:
		result = lateEquivocates
	case v.Set == reference:
		result = lateAgrees
	default:
		result = lateDiffers
	}
	s.late = max(s.late, result)
	o.late = max(o.late, result)
}

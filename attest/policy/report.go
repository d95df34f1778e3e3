package policy

import (
	"bytes"

	"github.com/reprosign/reprosign/attest"
)

// failureKind classifies how a build failed. A higher value is more recoverable: building
// again may succeed after any failure except failureBuild.
//
// Among the failures that one rebuilder reports in time, the least recoverable counts,
// because a build that got past a machine fault reveals more about the source. Among an
// operator's rebuilders the most recoverable counts, because any one of them can still
// cast the operator's vote.
type failureKind int

const (
	noFailure failureKind = iota
	// The source does not build.
	failureBuild
	failureTimeout
	// The machine or a download failed.
	failureInfra
)

func failureKindOf(o attest.Outcome) failureKind {
	switch o {
	case attest.InfraError, attest.FetchFailed:
		return failureInfra
	case attest.TimedOut:
		return failureTimeout
	case attest.BuildFailed:
		return failureBuild
	case attest.Built:
	}
	return noFailure
}

// after reports whether v's build finished later than other's. Ties are broken by digest,
// so that the order in which the caller lists statements does not matter.
func (v *Vote) after(other *Vote) bool {
	if v.Finished != other.Finished {
		return v.Finished > other.Finished
	}
	return bytes.Compare(v.Statement[:], other.Statement[:]) > 0
}

// willRetry reports whether o has failed to build, but announced a retry before the
// release's deadline.
func (t *tally) willRetry(o *operator) bool {
	return o.retriesBuild && (o.class == classErrored || o.class == classFailed)
}

// lateResult classifies a statement that arrived after voting closed. Among several late
// statements, the highest value counts.
type lateResult int

const (
	lateNone lateResult = iota
	lateFailure
	lateAgrees
	lateDiffers
	lateEquivocates // its operator also voted for another set
)

// addLateStatements records the statements that arrived too late to count. They affect
// only the results shown for each rebuilder ([View]) and the explanations.
//
// Late votes are compared with t.candidate, the leading or claimed artifact set. If
// nothing is claimed as a whole and no set has support, they are compared with
// [tally.lowestLateSet] instead.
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

// lowestLateSet returns the lowest digest among the late votes' sets that fit the
// publisher's claim (the digests of its own build), or zero. Choosing the lowest makes the
// result independent of the votes' order.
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

// addLateStatement records one late statement. A vote agrees if its set equals reference.
func (t *tally) addLateStatement(v *Vote, reference attest.Digest) {
	i := t.rebuilderIndex(v.Rebuilder)
	if t.reasonToIgnore(v, i) != "" {
		return
	}
	rt := &t.rebuilders[i]
	o := &t.operators[rt.operator]
	if o.set.IsZero() {
		o.set = v.Set // the count is over, so this cannot change the outcome
	}
	result := lateFailure
	switch {
	case v.Outcome != attest.Built:
		rt.failure = max(rt.failure, failureKindOf(v.Outcome))
	case v.Set != o.set:
		result = lateEquivocates
	case v.Set == reference:
		result = lateAgrees
	default:
		result = lateDiffers
	}
	rt.late = max(rt.late, result)
	o.late = max(o.late, result)
}

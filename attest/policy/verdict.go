package policy

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// verdict returns a verdict with the lists of operators, the result of each rebuilder, and
// the accepted and ignored statements. [tally.setOutcome] adds the outcome.
func (t *tally) verdict() Verdict {
	v := Verdict{Threshold: t.suite.Threshold, Operators: len(t.operators), Views: make(map[string]View, len(t.rebuilders))}
	lists := v.lists()
	for i := range t.operators {
		o := &t.operators[i]
		*lists[o.class] = append(*lists[o.class], o.name)
	}
	for _, list := range lists {
		slices.Sort(*list)
	}
	for i := range t.rebuilders {
		v.Views[t.invited[i].Key.Name()] = t.view(&t.rebuilders[i])
	}
	v.Accepted = t.listAccepted()
	v.Ignored = t.ignored
	return v
}

// lists returns pointers to v's lists of operators, indexed by class.
func (v *Verdict) lists() [numClasses]*[]string {
	return [numClasses]*[]string{
		classWaiting: &v.Waiting, classLapsed: &v.Lapsed, classAgree: &v.Agree, classDiffer: &v.Differ,
		classEquivocated: &v.Equivocated, classFailed: &v.Failed, classErrored: &v.Errored,
	}
}

// view returns the publicly shown result of rebuilder rt, taking late statements into
// account.
func (t *tally) view(rt *rebuilderTally) View {
	o := &t.operators[rt.operator]
	switch {
	case o.class == classEquivocated, o.late == lateEquivocates:
		return ViewEquivocated
	case rt.voted && o.class == classDiffer:
		return ViewDiffers
	// The key has lapsed (it is not valid for this release), so only a differing vote is
	// shown.
	case rt.lapsed:
		return ViewPending
	case !rt.voted && rt.late == lateDiffers:
		return ViewDiffers
	case rt.voted, rt.late == lateAgrees:
		return ViewAgrees
	case rt.failure == failureInfra:
		return ViewInfraError
	case rt.failure != noFailure:
		return ViewBuildFailed
	}
	return ViewPending
}

// listAccepted returns the sorted digests of the statements that a decision lists. It
// records the other accepted statements as ignored, so call it only once for a tally.
//
// It takes at most [MaxListed] of each rebuilder, votes before failure reports, so that no
// rebuilder can make a decision too long to sign. It lists a vote under an expired key
// only if the vote differs from t.candidate, the leading or claimed artifact set.
func (t *tally) listAccepted() []attest.Digest {
	// Sort by precedence, because the limit drops the statements that come last.
	slices.SortFunc(t.accepted, func(a, b accepted) int {
		if a.vote != b.vote {
			if a.vote {
				return -1
			}
			return 1
		}
		// With SettleFromQuorum, the wait for other operators starts when a quorum has
		// finished building. Keep each rebuilder's earliest vote within the limit, so that
		// a verifier computes the same start.
		if t.suite.SettleFromQuorum && a.vote && a.finished != b.finished {
			return cmp.Compare(a.finished, b.finished)
		}
		return bytes.Compare(a.statement[:], b.statement[:])
	})
	out := make([]attest.Digest, 0, len(t.accepted))
	for _, a := range slices.Compact(t.accepted) {
		rt := &t.rebuilders[a.rebuilder]
		switch {
		case rt.lapsed && a.set == t.candidate:
			t.ignore(a.statement, reasonLapsed)
		case rt.listed == MaxListed:
			t.ignore(a.statement, "its rebuilder has too many statements listed already")
		default:
			rt.listed++
			out = append(out, a.statement)
		}
	}
	attest.SortDigests(out)
	return out
}

const reasonLapsed = "its key has lapsed"

func (t *tally) ignore(statement attest.Digest, reason string) {
	if t.ignored == nil {
		t.ignored = make(map[attest.Digest]string)
	}
	t.ignored[statement] = reason
}

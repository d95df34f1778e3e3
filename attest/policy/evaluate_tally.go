package policy

import (
	"bytes"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// tally is the working state of one call of [Evaluate]. It collects the statements per
// rebuilder, combines them per operator, and counts the operators. A statement is either a
// vote for a set of artifacts or a report of a failed build. The rule numbers and the
// letters A, D and O refer to the documentation of Evaluate.
//
// Evaluate calls [newTally], [tally.count], [tally.verdict], [tally.setOutcome] and
// [tally.explain], in this order.
type tally struct {
	c     *Case
	suite *Suite
	at    attest.Time
	since attest.Time // a key counts only if it was already valid at this time
	// why is the reason for the outcome. It selects the first clause of the explanation.
	why why

	invited    []*Rebuilder
	operators  []operator
	rebuilders []rebuilderTally // rebuilders[i] belongs to invited[i]
	accepted   []accepted
	// ignored maps the digest of each statement that does not count to the reason.
	ignored map[attest.Digest]string

	candidate    attest.Digest // the set with the most support, or the claimed set; zero if there is none
	agree        int           // A: operators that support the candidate or, in a tie, each leading set
	againstClaim int           // most operators that support one set that does not fit the publisher's claim
	dissent      int           // D: operators that equivocated or voted for a set that is not the candidate

	outstanding   int         // O: operators that have not answered, and may still vote in this attempt
	recoverable   int         // operators that cannot agree now, but may in another attempt (rule 7)
	retrying      int         // recoverable operators that announced a retry within this attempt (rule 10)
	nextKeyExpiry attest.Time // the earliest expiry among the valid rebuilder keys
}

// operator combines the statements of all rebuilders of one operator.
type operator struct {
	name string
	// set is the set that it voted for, or zero. If it cast no vote in time, a late vote
	// fills in set after the count, and voted stays false.
	set          attest.Digest
	voted        bool // it has an accepted vote, possibly under a key that has since expired
	hasValidVote bool // one of its votes is under a key that is still valid
	equivocated  bool // it voted for two sets, or an objection reports that it did
	hasValidKey  bool // one of its rebuilders has a key that is still valid
	unanswered   bool // a rebuilder with a valid key has not answered
	retriesBuild bool // a rebuilder with a valid key announced a retry before the deadline
	// failure is the most recoverable failure among its rebuilders, that is, the failure
	// after which another build is most likely to succeed.
	failure    failureKind
	lastReport *Vote // the last report of that kind of failure
	// late summarizes its statements that arrived after voting closed.
	late  lateResult
	class class

	finished attest.Time // the earliest end of a build among its votes under valid keys
}

// class is the standing of an operator. It determines which of a [Verdict]'s lists contains
// the operator.
type class int

const (
	// It may still vote.
	classWaiting class = iota
	// It has no valid key.
	classLapsed
	// It supports the candidate.
	classAgree
	// It voted for a set that is not the candidate.
	classDiffer
	// It cast two different votes.
	classEquivocated
	// Its build failed or timed out.
	classFailed
	// Its machine or a download failed.
	classErrored
	numClasses // the number of classes
)

// rebuilderTally collects the statements of one invited rebuilder.
type rebuilderTally struct {
	operator int  // an index into tally.operators
	lapsed   bool // its key has expired, or became valid too late for this release
	voted    bool
	// failure is the least recoverable failure among the reports that came in time. After
	// the count, a late report can replace it with a more recoverable failure.
	failure    failureKind
	lastReport *Vote // its last report of that kind of failure
	noRetry    bool  // one of its reports rules out a retry before the deadline
	late       lateResult
	listed     int // how many of its statements the verdict lists
}

// accepted is a statement accepted by rule 1.
type accepted struct {
	statement attest.Digest
	// rebuilder is an index into tally.rebuilders.
	rebuilder int
	vote      bool
	set       attest.Digest // of a vote
	finished  attest.Time
}

// newTally returns an empty tally with an entry for each invited rebuilder and for each of
// their operators. A rebuilder's key is valid if its validity covers the period from since
// to at.
func newTally(c *Case, suite *Suite, at, since attest.Time) *tally {
	t := &tally{
		c: c, suite: suite, at: at, since: since, nextKeyExpiry: math.MaxInt64,
		invited: c.Policy.Invited(suite, c.Request.Architecture),
	}
	t.operators = make([]operator, 0, len(t.invited))
	t.rebuilders = make([]rebuilderTally, len(t.invited))
	t.accepted = make([]accepted, 0, len(c.Votes))
	for i, r := range t.invited {
		index := slices.IndexFunc(t.operators, func(o operator) bool { return o.name == r.Operator })
		if index < 0 {
			index = len(t.operators)
			t.operators = append(t.operators, operator{name: r.Operator})
		}
		rt := &t.rebuilders[i]
		rt.operator = index
		rt.lapsed = t.at >= r.ValidUntil
		if r.ValidFrom > since {
			rt.lapsed = true // the key became valid too late for this release
		}
		if !rt.lapsed {
			t.operators[index].hasValidKey = true
			t.nextKeyExpiry = min(t.nextKeyExpiry, r.ValidUntil)
		}
	}
	return t
}

// count fills the tally from the case.
func (t *tally) count() {
	// Collect the statements, and the equivocations that objections report.
	for i := range t.c.Votes {
		t.addStatement(&t.c.Votes[i])
	}
	for _, o := range t.c.Objections {
		if o.Kind != ObjectionEquivocation {
			continue
		}
		if i := t.rebuilderIndex(o.Rebuilder); i >= 0 {
			t.operators[t.rebuilders[i].operator].equivocated = true
		}
	}
	// Combine the reports of each operator's rebuilders.
	for i := range t.rebuilders {
		rt := &t.rebuilders[i]
		t.operators[rt.operator].addRebuilder(rt)
	}
	// Choose the candidate set, and compare each operator with it.
	t.chooseCandidate()
	for i := range t.operators {
		t.classify(&t.operators[i])
	}
	// Late statements come last, so that they cannot change the counts.
	t.addLateStatements()
}

// addRebuilder merges one rebuilder's reports into its operator. The most recoverable
// failure takes precedence.
func (o *operator) addRebuilder(rt *rebuilderTally) {
	moreRecoverable := rt.failure > o.failure
	sameButLater := rt.lastReport != nil && rt.failure == o.failure && rt.lastReport.after(o.lastReport)
	if moreRecoverable || sameButLater {
		o.failure = rt.failure
		o.lastReport = rt.lastReport
	}
	// Only a rebuilder with a valid key that has not voted can still add a vote.
	if rt.lapsed || rt.voted {
		return
	}
	if rt.failure == noFailure {
		o.unanswered = true
	} else if !rt.noRetry {
		o.retriesBuild = true
	}
}

// rebuilderIndex returns the index of the named rebuilder in t.invited and t.rebuilders, or
// -1 if it is not invited.
func (t *tally) rebuilderIndex(rebuilder string) int {
	return slices.IndexFunc(t.invited, func(r *Rebuilder) bool { return r.Key.Name() == rebuilder })
}

// reasonToIgnore returns why statement v does not count (rule 1), or "". It does not check
// whether the key has expired since the opening. index is the result of
// [tally.rebuilderIndex] for v's rebuilder.
func (t *tally) reasonToIgnore(v *Vote, index int) string {
	if v.Release != t.c.Release {
		return "names another release"
	}
	if index < 0 {
		return "its rebuilder is not invited"
	}
	rebuilder := t.invited[index]
	if rebuilder.ValidFrom > t.since || rebuilder.ValidUntil <= t.c.Opening.Opened {
		return "its key was not valid when the release was opened"
	}
	if v.Outcome != attest.Built {
		return "" // the rules about isolation apply only to votes
	}
	if !v.Isolation.AtLeast(t.suite.MinIsolation) {
		return "built with less isolation than the suite requires"
	}
	if v.Isolation == attest.IsolationNone && !t.c.Policy.Insecure {
		return "built without isolation"
	}
	return ""
}

// addStatement counts a vote or report, or records why it is ignored.
func (t *tally) addStatement(v *Vote) {
	i := t.rebuilderIndex(v.Rebuilder)
	if reason := t.reasonToIgnore(v, i); reason != "" {
		t.ignore(v.Statement, reason)
		return
	}
	rt := &t.rebuilders[i]
	isVote := v.Outcome == attest.Built
	// A vote under a lapsed key is kept, because its dissent still counts (rule 2).
	if rt.lapsed && !isVote {
		t.ignore(v.Statement, reasonLapsed)
		return
	}
	t.accepted = append(t.accepted, accepted{statement: v.Statement, rebuilder: i, vote: isVote, set: v.Set, finished: v.Finished})
	if isVote {
		t.addVote(rt, v)
	} else {
		t.addReport(rt, v)
	}
}

// addReport records a rebuilder's failure report. The least recoverable failure takes
// precedence, and among equal failures the latest report.
func (t *tally) addReport(rt *rebuilderTally, v *Vote) {
	failure := failureKindOf(v.Outcome)
	// Keep v if it is the first report, is less recoverable, or is equal but later.
	if rt.lastReport == nil || failure < rt.failure || failure == rt.failure && v.after(rt.lastReport) {
		rt.failure = failure
		rt.lastReport = v
	}
	// This attempt cannot expect another build in three cases: the source failed to build
	// and would fail again, the report announces no retry, or the retry is too late. Again
	// is the time of the announced retry.
	if failure == failureBuild || v.Again().IsZero() || v.Again() >= t.c.Opening.Deadline {
		rt.noRetry = true
	}
}

// addVote records a rebuilder's vote for its operator, and detects equivocation (rule 2).
func (t *tally) addVote(rt *rebuilderTally, v *Vote) {
	o := &t.operators[rt.operator]
	if o.voted && o.set != v.Set {
		o.equivocated = true
	}
	o.set = v.Set
	o.voted = true
	rt.voted = true
	if rt.lapsed {
		return
	}
	if !o.hasValidVote || v.Finished < o.finished {
		o.finished = v.Finished
	}
	o.hasValidVote = true
}

// chooseCandidate sets t.candidate, t.agree and t.againstClaim (rule 3). The candidate is
// the set that the operators' votes are compared with. Only a set that fits the
// publisher's claim can lead.
func (t *tally) chooseCandidate() {
	leaders := 0 // how many sets have t.agree supporters
	for i := range t.operators {
		o := &t.operators[i]
		if !o.supportsItsSet() {
			continue
		}
		if countSupporters(t.operators[:i], o.set) > 0 {
			continue // the loop has counted this set already
		}
		size := countSupporters(t.operators, o.set)
		switch {
		case !t.fitsClaim(o.set):
			t.againstClaim = max(t.againstClaim, size)
		case size > t.agree:
			t.agree = size
			t.candidate = o.set
			leaders = 1
		case size == t.agree:
			leaders++
		}
	}
	switch {
	// A claim without a list of files covers the whole set.
	case t.c.Claim != nil && t.c.Claim.Files == nil:
		t.candidate = t.c.Claim.Set // even if no operator supports it
	// In a tie there is no candidate, so every vote counts as dissent.
	case leaders > 1:
		t.candidate = attest.Digest{}
	}
}

// fitsClaim reports whether set is compatible with the claim, the digests of the
// publisher's own build. Without a claim, every set fits. Otherwise the claimed set fits.
// If the claim lists individual files, another set fits if its artifact list is known and
// contains those files, and in a suite of confirmed builds no other file.
func (t *tally) fitsClaim(set attest.Digest) bool {
	c := t.c
	if c.Claim == nil || c.Claim.Set == set {
		return true
	}
	list, known := c.Lists[set]
	if !known || c.Claim.Files == nil {
		return false
	}
	return len(c.Claim.Contradicted(list)) == 0 && len(t.suite.unclaimed(c.Claim, list)) == 0
}

// supportsItsSet reports whether the operator's vote can count toward the threshold.
func (o *operator) supportsItsSet() bool { return o.hasValidVote && !o.equivocated }

// countSupporters returns how many of operators have a valid vote for set and have not
// equivocated.
func countSupporters(operators []operator, set attest.Digest) int {
	n := 0
	for i := range operators {
		if operators[i].supportsItsSet() && operators[i].set == set {
			n++
		}
	}
	return n
}

// classify sets o.class, and counts o as outstanding, dissenting or recoverable where that
// applies. [tally.chooseCandidate] has already counted the operators that agree.
func (t *tally) classify(o *operator) {
	switch {
	case o.equivocated:
		o.class = classEquivocated
	case o.voted && o.set != t.candidate:
		o.class = classDiffer
	case o.hasValidVote:
		o.class = classAgree
	case !o.hasValidKey:
		o.class = classLapsed
	case o.unanswered || o.failure == noFailure:
		o.class = classWaiting
	case o.failure == failureInfra:
		o.class = classErrored
	default:
		o.class = classFailed
	}
	switch {
	case o.class == classWaiting:
		t.outstanding++
	case o.class == classDiffer, o.class == classEquivocated:
		t.dissent++
	// Another attempt may succeed with a new key, or after a timeout or a machine fault.
	// Those are the failures above failureBuild.
	case o.class == classLapsed, o.class != classAgree && o.failure > failureBuild:
		t.recoverable++
		if t.willRetry(o) {
			t.retrying++
		}
	}
}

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

package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// why is the reason for an outcome. It selects the first clause of the sentence that
// explains a verdict; see [tally.headline]. The zero value, whyCount, selects the plain
// count of votes.
type why int

const (
	whyCount why = iota
	whyWithdrawn
	// A quorum built files that do not fit the claim, the digests of the publisher's own
	// build.
	whyClaim
	// Too few operators can still agree.
	whyOutOfReach
	// The time of the evaluation is before the release was opened.
	whyClock
	// The policy expired.
	whyPolicy
	// The deadline passed.
	whyDeadline
	// More operators disagree than the suite allows.
	whyDissent
	// A quorum agrees, but the release still waits for the other operators.
	whySettle
)

// Fixed first clauses of explanations.
const (
	headWithdrawn = "the release was withdrawn"
	headPublished = "a rebuilt file differs from the published one"
	headClaim     = "a rebuilt file differs from the one that the publisher built"
)

// maxNames is the length of the longest list of operators or files that an explanation
// gives in full.
const maxNames = 6

// explain returns one sentence that explains v, and the matching reason code. The sentence
// consists of a headline, the operators that differ or came late, those that failed to
// build, and what the release is waiting for. For example:
//
//	1 of 3 operators agrees, 2 needed; beta failed to build; waiting for gamma until 14:00 UTC, then it ends unsigned
//
// A "set" in it is the set of files that an operator voted for. A report is a rebuilder's
// statement that its build failed. A statement is late if it arrived after voting closed.
//
// If detailed is false, the sentence is meant to be shown before the release is decided:
// it does not name the operators that agree or differ, and omits most details of reports.
// It contains nothing that a build has made or printed. The functions below use detailed in
// the same way.
func (t *tally) explain(v *Verdict, detailed bool) (string, ReasonCode) {
	head, kind := t.headline(v, detailed)
	if t.why == whyWithdrawn || t.why == whyClock {
		return head, ReasonCode{Kind: kind}
	}
	failures, code := t.describeFailures(detailed)
	code.Kind = kind
	code.Unclaimed = kind == ReasonSuiteRefuses
	parts := []string{head}
	// addClause appends a clause about names, if there are any, with the singular or plural verb
	// phrase.
	addClause := func(names []string, one, many string) {
		switch len(names) {
		case 0:
		case 1:
			parts = append(parts, names[0]+" "+one)
		default:
			parts = append(parts, joinNames(names)+" "+many)
		}
	}
	if detailed {
		dissenters := t.dissentersByPhrase()
		code.Differ = len(dissenters) > 0 || len(t.lateOperators(lateDiffers)) > 0
		for _, how := range slices.Sorted(maps.Keys(dissenters)) {
			// Only a group can differ "from one another", so the singular drops that
			// phrase.
			addClause(dissenters[how], "differs"+strings.TrimPrefix(how, fromOneAnother), "differ"+how)
		}
		addClause(v.Equivocated, "voted for two sets", "voted for two sets")
		// These operators cast one vote in time, and a different vote late.
		recanted := t.operatorNames(func(o *operator) bool { return o.voted && o.class != classEquivocated && o.late == lateEquivocates })
		addClause(recanted, "voted for another set afterwards", "voted for other sets afterwards")
		addClause(t.lateOperators(lateAgrees), "agrees, too late to count", "agree, too late to count")
		if t.unitedAgainstClaim() > 0 {
			addClause(t.lateOperators(lateDiffers), "built the same files, too late to count", "built the same files, too late to count")
		} else {
			addClause(t.lateOperators(lateDiffers), "differs, too late to count", "differ, too late to count")
		}
		addClause(t.lateOperators(lateEquivocates), "voted for two sets, too late to count", "voted for two sets, too late to count")
		addClause(t.lateOperators(lateFailure), "reported a failure, too late to count", "reported failures, too late to count")
	}
	parts = append(parts, failures...)
	addClause(v.Lapsed, "has no valid key", "have no valid keys")
	if end := t.describeWait(v); end != "" {
		parts = append(parts, end)
	}
	return strings.Join(parts, "; "), code
}

const fromOneAnother = " from one another"

// dissentersByPhrase groups the operators that voted for a single set other than the
// candidate (the leading or claimed set) by the result of [tally.describeDifference]. The
// names in each group are sorted.
func (t *tally) dissentersByPhrase() map[string][]string {
	byPhrase := map[string][]string{}
	for i := range t.operators {
		if o := &t.operators[i]; o.class == classDiffer {
			how := t.describeDifference(o.set)
			byPhrase[how] = append(byPhrase[how], o.name)
		}
	}
	for _, names := range byPhrase {
		slices.Sort(names)
	}
	return byPhrase
}

// describeDifference returns the phrase that follows "differs" in an explanation, such as
// "from the claim in a.deb", with a leading space. It returns "" if set simply differs from
// the candidate.
func (t *tally) describeDifference(set attest.Digest) string {
	claim := t.c.Claim
	built, known := t.c.Lists[set]
	switch {
	// Without the list of claimed files or of built files, no file can be named.
	case claim != nil && (claim.Files == nil || !known && t.candidate.IsZero()):
		return " from the claim"
	case t.onlyUnclaimed(set):
		var files []string
		for _, name := range t.suite.unclaimed(claim, built) {
			files = append(files, artifactname.Short(name))
		}
		return " from the claim, which lacks " + joinNames(files)
	case claim != nil && known && !t.fitsClaim(set):
		var files []string
		for _, f := range claim.Contradicted(built) {
			if !slices.ContainsFunc(built, func(a attest.Artifact) bool { return a.Name == f.Name }) {
				f.Name += " (not built)"
			}
			files = append(files, artifactname.Short(f.Name))
		}
		return " from the claim in " + joinNames(files)
	case t.candidate.IsZero():
		return fromOneAnother
	}
	return ""
}

// onlyUnclaimed reports whether the only fault of set is that it has files beyond the
// claimed ones, in a suite that forbids this (a suite of confirmed builds).
func (t *tally) onlyUnclaimed(set attest.Digest) bool {
	built := t.c.Lists[set]
	return len(t.suite.unclaimed(t.c.Claim, built)) > 0 && len(t.c.Claim.Contradicted(built)) == 0
}

// headline returns the first clause of the explanation, and its reason kind.
func (t *tally) headline(v *Verdict, detailed bool) (string, ReasonKind) {
	switch t.why {
	case whyWithdrawn:
		return headWithdrawn, ReasonOther
	case whyClaim:
		return t.claimHeadline(v, t.againstClaim)
	case whyOutOfReach:
		reach := fmt.Sprintf("at most %d of %s can agree, %d needed", t.agree+t.outstanding, plural(v.Operators, "operator", "operators"), v.Threshold)
		switch {
		case !detailed:
			return "in this attempt too few operators can agree any more", ReasonAttemptFailed
		case v.Retry:
			return "in this attempt " + reach, ReasonAttemptFailed
		}
		// The first vote against the claim can put the quorum out of reach (rule 7 of
		// [Evaluate]) before a whole quorum contradicts the claim (rule 6). Give the same
		// reason in both cases.
		if builders := t.unitedAgainstClaim(); builders > 0 {
			return t.claimHeadline(v, builders)
		}
		return cmp.Or(t.describeSplit(v), reach), ReasonOutOfReach
	case whyClock:
		return "the clock is before the time of the opening", ReasonOther
	case whyPolicy:
		return fmt.Sprintf("policy %d expired at %s before the release was decided; the admins must sign its successor", t.c.Policy.Serial, t.formatTime(t.c.Policy.Expires)), ReasonOther
	case whyDeadline:
		agreement, _ := t.describeAgreement(v, detailed)
		return fmt.Sprintf("the deadline of %s passed before the release was decided; %s", t.formatTime(t.c.Opening.Deadline), agreement), ReasonDeadline
	case whyCount, whyDissent, whySettle:
	}
	return t.describeAgreement(v, detailed)
}

// claimHeadline returns the headline for votes that do not fit the claim. builders is the
// number of operators that built the same set.
func (t *tally) claimHeadline(v *Verdict, builders int) (string, ReasonKind) {
	// A vote contradicts the claim if a claimed file is missing or different. If no vote
	// does, the only fault is that the build made further files.
	contradicts := func(o operator) bool { return o.supportsItsSet() && !t.fitsClaim(o.set) && !t.onlyUnclaimed(o.set) }
	if !slices.ContainsFunc(t.operators, contradicts) {
		return fmt.Sprintf("suite %q signs only confirmed builds, so every built file must be claimed", t.suite.Name), ReasonSuiteRefuses
	}
	head := headClaim
	kind := ReasonClaimDiffers
	if MeasuresPublished(t.c.Request) {
		head = headPublished
		kind = ReasonPublishedDiffers
	}
	if builders == 1 {
		return head, kind
	}
	return fmt.Sprintf("%s (%d of %d operators built the same)", head, builders, v.Operators), kind
}

// unitedAgainstClaim returns how many operators have voted, in time or late, if all of them
// voted for one set that does not fit the claim, and at least one of those votes counts.
// Otherwise it returns 0.
func (t *tally) unitedAgainstClaim() int {
	// againstClaim counts only votes that came in time.
	if t.againstClaim == 0 {
		return 0
	}
	var set attest.Digest
	builders := 0
	for i := range t.operators {
		o := &t.operators[i]
		if o.set.IsZero() {
			continue
		}
		// The operators are not united if one voted for two sets, or for another set than
		// the operators before it.
		if o.equivocated || o.late == lateEquivocates || builders > 0 && o.set != set {
			return 0
		}
		set = o.set
		builders++
	}
	return builders
}

// describeSplit describes how many builds agree with each other. It includes builds that
// came too late to count, and omits the operators in v.Equivocated. It returns "" if no
// counted vote differs, if all builds are equal, or if enough of them are equal to reach
// the threshold.
func (t *tally) describeSplit(v *Verdict) string {
	builds, most := 0, 0 // most is the size of the largest group of equal builds
	bySet := map[attest.Digest]int{}
	for i := range t.operators {
		o := &t.operators[i]
		if o.set.IsZero() || o.equivocated {
			continue
		}
		builds++
		bySet[o.set]++
		most = max(most, bySet[o.set])
	}
	switch {
	case most == builds, most >= v.Threshold, len(t.dissentersByPhrase()) == 0:
		return ""
	case most > 1:
		return fmt.Sprintf("only %d of %d builds agree, but %d must agree", most, builds, v.Threshold)
	case builds == 2:
		return fmt.Sprintf("the 2 builds differ, but %d must agree", v.Threshold)
	}
	return fmt.Sprintf("all %d builds differ, but %d must agree", builds, v.Threshold)
}

// describeAgreement returns a clause that states how many operators agree and, if that is
// not enough, what the suite requires. If detailed is false, the clause gives that number
// only for a quorum without too much dissent. Below the threshold it states how many
// operators have answered instead.
func (t *tally) describeAgreement(v *Verdict, detailed bool) (string, ReasonKind) {
	agree, answeredCount := len(v.Agree), v.Operators-len(v.Waiting)
	agreement := fmt.Sprintf("%d of %s", agree, operatorsWithVerb(v.Operators, agree, "agrees", "agree"))
	switch tooMuchDissent := t.agree >= v.Threshold && t.dissent > t.suite.MaxDissent; {
	case tooMuchDissent && !detailed:
		return "more operators differ than the suite allows", ReasonOther
	case tooMuchDissent && t.suite.MaxDissent > 0:
		return fmt.Sprintf("%s, but the suite allows at most %d dissenting", agreement, t.suite.MaxDissent), ReasonEnoughAgree
	case tooMuchDissent:
		return agreement + ", but the suite allows no dissent", ReasonEnoughAgree
	case agree >= v.Threshold:
		return agreement, ReasonEnoughAgree
	case detailed:
		return fmt.Sprintf("%s, %d needed", agreement, v.Threshold), ReasonOther
	}
	return fmt.Sprintf("%d of %s, %d must agree", answeredCount, operatorsWithVerb(v.Operators, answeredCount, "has answered", "have answered"), v.Threshold), ReasonOther
}

// describeWait returns the last clause of the explanation: whom the release is waiting for,
// until when, and what happens then. If the wait is over, the clause names the operators
// that did not answer. It returns "" if the release is not held and no operator is missing.
func (t *tally) describeWait(v *Verdict) string {
	until, then := min(t.c.Opening.Deadline, t.c.Policy.Expires), "then it ends unsigned"
	if t.c.Opening.Attempt <= t.suite.Retries {
		then = fmt.Sprintf("then attempt %d follows", t.c.Opening.Attempt+1)
	}
	// The release waits for operators that have sent nothing. While it lacks a quorum
	// (Waiting with whyCount), it also waits for operators that announced a retry.
	waiting := t.operatorNames(func(o *operator) bool {
		return o.class == classWaiting && o.late == lateNone || v.Outcome == Waiting && t.why == whyCount && t.willRetry(o)
	})
	switch {
	case v.Outcome == Held:
		return fmt.Sprintf("held until %s, %s", t.formatTime(until), then)
	case len(waiting) == 0:
		return ""
	case v.Outcome != Waiting:
		return "no answer from " + joinNames(waiting)
	// A quorum agrees, and the wait for the others ends before the release expires.
	case t.why == whySettle && t.settleDeadline() <= t.c.Opening.Deadline && t.settleDeadline() < t.c.Policy.Expires:
		until, then = t.settleDeadline(), "then it is signed without it"
		if len(waiting) > 1 {
			then = "then it is signed without them"
		}
	}
	return fmt.Sprintf("waiting for %s until %s, %s", joinNames(waiting), t.formatTime(until), then)
}

// describeFailures returns sorted clauses that state which operators failed to build and
// why. Operators with the same reason share a clause, and operators that sent a late vote
// are omitted. It also returns the reason code of the first clause.
func (t *tally) describeFailures(detailed bool) (clauses []string, first ReasonCode) {
	codes := map[string]ReasonCode{}
	operatorsByReason := map[string][]string{}
	for i := range t.operators {
		o := &t.operators[i]
		// Skip an operator that has not failed, or that sent a vote late. The values above
		// lateFailure are the kinds of late votes.
		if o.class != classFailed && o.class != classErrored || o.late > lateFailure {
			continue
		}
		reason, code := t.describeFailure(o.lastReport, detailed)
		if operatorsByReason[reason] == nil {
			codes[reason] = code
		}
		operatorsByReason[reason] = append(operatorsByReason[reason], o.name)
	}
	for reason, names := range operatorsByReason {
		slices.Sort(names)
		clause := joinNames(names) + " " + reason
		clauses = append(clauses, clause)
		// Track the code of the clause that will be sorted first.
		if clause == slices.Min(clauses) {
			first = codes[reason]
		}
	}
	slices.Sort(clauses)
	return clauses, first
}

// causeTexts holds the human-readable description of each cause of a failure.
var causeTexts = map[attest.Cause]string{
	attest.CauseContradiction: "source or files are not what the request says",
	attest.CauseLookalike:     "a client would take a built file for an index or a Git object",
	attest.CauseDependencies:  "a build dependency is not installed",
	attest.CauseConfiguration: "the rebuilder is not set up for it",
	attest.CauseDisk:          "the disk is full",
	attest.CauseMemory:        "there is too little memory",
	attest.CauseKilled:        "the build was killed",
	attest.CauseDownload:      "a download failed",
	attest.CauseRestart:       "the rebuilder was stopped during the build",
}

// describeFailure returns the text and the reason code for a failure report. The text
// states why the build failed and, if the report has them, the suggested fix and the time
// of the rebuilder's retry.
func (t *tally) describeFailure(report *Vote, detailed bool) (string, ReasonCode) {
	text, cause := "could not build", causeTexts[report.Cause()]
	switch report.Outcome {
	case attest.BuildFailed:
		text = "failed to build"
	case attest.TimedOut:
		text = "timed out"
	case attest.FetchFailed:
		cause = causeTexts[attest.CauseDownload]
	case attest.InfraError:
		if cause == "" {
			cause = "the machine had a fault"
		}
	case attest.Built:
	}
	// A report describes a mismatch as what was requested and what was found. If requested
	// is empty, found is a plain error message.
	requested, found := report.Environment[attest.EnvironmentRequested], report.Environment[attest.EnvironmentFound]
	remedy := report.Environment[attest.EnvironmentRemedy]
	fromGit := t.c.Request.Recipe.Backend == attest.GitBackend
	if fromGit && remedy == "configure the back-end git" { // No setting is named after this back-end.
		remedy = "let the rebuilder install build environments (packages.dir)"
	}
	// A report that blames the source after the build has run may name a built file, or
	// quote the build's log. Problems with a tag or a source tree are not secret.
	if !detailed && report.Cause() == attest.CauseSource && !report.Log.IsZero() {
		found, remedy = "", ""
	}
	// If the report has no known cause and describes no mismatch, its error message serves
	// as the cause, provided that it may be quoted.
	mayQuote := fromGit || detailed && report.Cause() == attest.CauseSource
	if mayQuote && cause == "" && requested == "" {
		cause = found
	}
	code := ReasonCode{Failure: report.Outcome, Detail: cause}
	if cause != "" && cause == causeTexts[report.Cause()] { // only if the sentence names it
		code.Cause = report.Cause()
	}
	if cause != "" {
		text += ": " + cause
	}
	if report.Outcome == attest.FetchFailed && requested == "" && found != "" {
		text += ": " + found // names an input and its servers' responses, which are not secret
		code.Download = found
	}
	var more []string
	if detailed && requested != "" && found != "" {
		more = append(more, "requested: "+requested, "found: "+found)
	}
	if remedy != "" {
		more = append(more, "fix: "+remedy)
	}
	if again := report.Again(); !again.IsZero() {
		more = append(more, "it tries again from "+t.formatTime(again)+" on")
	}
	if len(more) > 0 {
		text += " (" + strings.Join(more, "; ") + ")"
	}
	return text, code
}

// lateOperators returns the sorted names of the operators that did not vote in time, and
// whose late statements have the given result. For lateFailure it omits operators that had
// already reported a failure in time.
func (t *tally) lateOperators(result lateResult) []string {
	return t.operatorNames(func(o *operator) bool {
		return o.late == result && !o.voted && (result != lateFailure || o.failure == noFailure)
	})
}

// operatorNames returns the sorted names of the operators for which match returns true.
func (t *tally) operatorNames(match func(*operator) bool) []string {
	var names []string
	for i := range t.operators {
		if match(&t.operators[i]) {
			names = append(names, t.operators[i].name)
		}
	}
	slices.Sort(names)
	return names
}

// formatTime formats at for an explanation. It omits the date if that is the date of the
// opening.
func (t *tally) formatTime(at attest.Time) string {
	if opened := t.c.Opening.Opened.Time(); at.Time().Format(time.DateOnly) == opened.Format(time.DateOnly) {
		return at.Time().Format("15:04 UTC")
	}
	return at.Time().Format("2006-01-02 15:04 UTC")
}

// joinNames joins names with commas. It shortens a list of more than maxNames names, and
// ends it with "and N more".
func joinNames(names []string) string {
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames-1], ", "), len(names)-maxNames+1)
}

// operatorsWithVerb returns "3 operators agree" for the phrase "2 of 3 operators agree", in
// which subjects is 2 and all is 3. It uses the singular verb, one, if either number is 1,
// and otherwise the plural verb, many.
func operatorsWithVerb(all, subjects int, one, many string) string {
	if subjects == 1 || all == 1 {
		many = one
	}
	return plural(all, "operator", "operators") + " " + many
}

// plural returns n with the singular or plural noun: "1 operator", "3 operators".
func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// ReasonCode is the machine-readable form of a sentence that explains a release's state. It
// reveals no more than the sentence, and does not affect decisions. Codes are stored and
// transmitted, so their values must not change.
type ReasonCode struct {
	Kind   ReasonKind `json:"kind"`            // empty if the sentence has no code
	Differ bool       `json:"differ,omitzero"` // some operators built different files

	// These fields describe the first failure whose reason the sentence gives.
	Failure  attest.Outcome `json:"failure,omitzero"`
	Cause    attest.Cause   `json:"cause,omitzero"`
	Detail   string         `json:"detail,omitzero"`   // the cause in human-readable form
	Download string         `json:"download,omitzero"` // which download failed and why, from the report

	// Abandoned is true if the release expired and the coordinator could not open the next
	// attempt at its request.
	Abandoned bool `json:"abandoned,omitzero"`

	// WithdrawnFile is set if [ReasonFileBlocked] is due to a file's withdrawal. It is the
	// name that the build gave that file.
	WithdrawnFile string `json:"withdrawnFile,omitzero"`
	// Unclaimed is true if [ReasonSuiteRefuses] is due to built files that the publisher's
	// claim (the digests of its own build) lacks.
	Unclaimed bool `json:"unclaimed,omitzero"`
}

// ReasonKind is the main reason for the state of a release.
type ReasonKind string

// The kinds of reasons. [Evaluate] never returns ReasonFileBlocked, ReasonSignerRefuses or
// ReasonPaused.
const (
	ReasonOther            ReasonKind = "other"
	ReasonEnoughAgree      ReasonKind = "enough-agree"
	ReasonPublishedDiffers ReasonKind = "published-differs" // the build differs from the files that are already published
	// The build differs from the publisher's own build.
	ReasonClaimDiffers ReasonKind = "claim-differs"
	// The policy does not allow the release.
	ReasonNotAdmitted   ReasonKind = "not-admitted"
	ReasonOutOfReach    ReasonKind = "out-of-reach"   // too few operators can agree, in any attempt
	ReasonAttemptFailed ReasonKind = "attempt-failed" // too few operators can agree in this attempt
	ReasonDeadline      ReasonKind = "deadline"
	ReasonSuiteRefuses  ReasonKind = "suite-refuses" // the suite does not permit the built files
	ReasonFileBlocked   ReasonKind = "file-blocked"  // a file's name is taken, or the file was withdrawn
	ReasonSignerRefuses ReasonKind = "signer-refuses"
	ReasonPaused        ReasonKind = "paused" // the request stays queued after a restore from backup
)

package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// evaluateBatch bounds the releases that one transaction judges.
const evaluateBatch = 256

// evaluate judges the open releases that are due, and stores their next states. A release
// is due, for example, after a new statement or a new policy, or when its deadline or its
// settle time (the wait for further votes after it has enough) has passed.
func (c *Coordinator) evaluate(ctx context.Context) error {
	for {
		if err := c.refreshPolicies(ctx); err != nil {
			return err
		}
		n, err := c.store.EvaluateDue(ctx, evaluateBatch, c.judge)
		if err != nil {
			return err
		}
		if n < evaluateBatch {
			return nil
		}
	}
}

// judge returns the next state of the release k. It adds these rules to [Judge]: a
// release expires if a newer policy exists, the agreed files must meet the suite's rules,
// and an early failure delays the next attempt.
//
// The store calls it while it holds the release's lock, so no vote can be counted at the
// same time.
func (c *Coordinator) judge(k Case, at attest.Time) Transition {
	version, known := c.trust.ByDigest(k.Opening.Policy)
	if !known {
		// Another replica has just stored this policy. This replica loads it when the notification arrives.
		return Transition{State: bus.StateBuilding, Reason: "waiting for the coordinator to load the policy", Due: at.Add(policyLag)}
	}
	t := Judge(version, k, at)
	if newest := c.trust.Newest(); newest.Digest != version.Digest {
		return Transition{
			State: bus.StateExpired, Retry: true, PolicyEnded: true, Views: t.Views, Diagnosis: t.Diagnosis,
			Reason: supersededReason(version, newest), ReasonCode: policy.ReasonCode{Kind: policy.ReasonOther},
		}
	}
	// A release that expires together with its policy uses up none of its request's
	// retries.
	t.PolicyEnded = at >= version.Expires
	// t.Close means that the operators agree on t.Set, and that voting ends.
	if t.Close {
		if err := c.checkAgreedSet(version, k, t.Set); err != nil {
			return Transition{
				State: bus.StateConflict, Views: t.Views, Diagnosis: t.Diagnosis,
				Reason: err.Error(), ReasonCode: policy.ReasonCode{Kind: policy.ReasonSuiteRefuses},
			}
		}
	}
	// An attempt that expired early, before its deadline and the end of its policy, is
	// retried only after a pause. It was probably ended by faults of machines, which need
	// time to be fixed.
	if t.State == bus.StateExpired && at <= min(k.Opening.Deadline, version.Expires-1) {
		t.Again = at.Add(pauseAfter(k.Opening.Attempt, c.retryAfter))
	}
	return t
}

// Judge evaluates the case k (a release with its votes) under the policy version at the
// time at, and turns the verdict into a transition. The transition's Reason is public at
// once, so digests are removed from it.
func Judge(version *policy.Version, k Case, at attest.Time) Transition {
	k.Policy = version
	// Rebuilders cancel their builds shortly before the deadline, and their failure reports
	// can arrive after it. So the release is judged as of its deadline until ReportTime has
	// passed.
	if deadline := k.Opening.Deadline; at > deadline && at <= deadline.Add(ReportTime) {
		at = deadline
	}
	verdict := policy.Evaluate(k.Case, at)
	t := Transition{
		State: bus.StateBuilding, Reason: withoutSecrets(verdict.Progress, nil), Explanation: verdict.Explanation, Due: verdict.Next, Retry: verdict.Retry,
		ReasonCode: verdict.ProgressCode, ExplanationCode: verdict.ExplanationCode, Diagnosis: Diagnose(k.Case),
	}
	t.ReasonCode.Detail = withoutSecrets(t.ReasonCode.Detail, nil)
	t.ReasonCode.Download = withoutSecrets(t.ReasonCode.Download, nil)
	// An evaluation that is due after the deadline also waits for late failure reports.
	if t.Due > k.Opening.Deadline {
		t.Due = t.Due.Add(ReportTime)
	}
	// A view is the status of one rebuilder's vote, such as pending or agrees. t.Views
	// lists them in the order in which the policy invites the rebuilders.
	if suite, err := version.Suite(k.Request.Suite); err == nil && verdict.Views != nil {
		for _, r := range version.Invited(suite, k.Request.Architecture) {
			t.Views = append(t.Views, verdict.Views[r.Key.Name()])
		}
	}
	switch verdict.Outcome {
	case policy.Waiting:
		return foreseeDissenters(t, k, verdict.Next)
	case policy.Held:
		t.State = bus.StateHeld
	case policy.Conflict:
		t.State = bus.StateConflict
	case policy.Expired:
		t.State = bus.StateExpired
	case policy.Withdrawn:
		t.State = bus.StateWithdrawn
	case policy.Agreed:
		// An operator that built other files in an earlier release of this build may still
		// have to vote.
		if awaitsDissenters(k, verdict, at) {
			return waitForDissenters(t, k, verdict)
		}
		t.Close = true
		t.Set = verdict.Set
		t.Reason = t.Reason + "; waiting for the signer's decision"
	}
	return t
}

// These limit the pause before the next attempt, if faults of the rebuilders' machines ended an attempt before
// its deadline.
const (
	// RetryAfter is the pause after the first attempt.
	RetryAfter = time.Minute
	// longestPause is the limit up to which the pause grows.
	longestPause = time.Hour
)

// pauseAfter returns the pause after the given attempt, where first is the pause after
// attempt 1. It grows fourfold with each attempt, up to longestPause, because a fault that
// lasts longer than a minute usually needs a person, who may be asleep.
func pauseAfter(attempt int, first time.Duration) time.Duration {
	pause := first
	for ; attempt > 1 && pause < longestPause; attempt-- {
		pause *= 4
	}
	return min(pause, longestPause)
}

// checkAgreedSet checks the agreed artifacts against the suite's rules, so that the coordinator does not ask
// for a decision that the signer would refuse.
func (c *Coordinator) checkAgreedSet(version *policy.Version, k Case, set attest.Digest) error {
	suite, err := version.Suite(k.Suite)
	if err != nil {
		return err
	}
	list, ok := k.Sets[set]
	if !ok {
		return fmt.Errorf("the agreed artifact list is missing in the store")
	}
	return suite.CheckRelease(k.Request.Source, list)
}

// EarlierVote is a vote in another release of the same build: of the same suite, source,
// version and architecture. That release may be an earlier attempt, or belong to another
// request. Set is the digest of the files that the rebuilder built.
type EarlierVote struct {
	Rebuilder string
	Operator  string // under the policy of that release
	Set       attest.Digest
}

// awaitsDissenters reports whether the release k, on which enough operators agree, must
// still wait for earlier dissenters. An earlier dissenter is an operator that has no
// result yet, and that voted for other files in another release of the same build. The
// release must wait if it would exceed the suite's MaxDissent should they dissent again.
//
// The suite's usual wait for further votes, its settle time, is too short to hear them.
// Without this rule, whoever can start a new attempt could have the release signed while
// the dissenter still builds, because other operators reuse their results or are faster.
//
// Only the coordinator knows the earlier votes, so the signer cannot enforce this rule,
// and the rule can only delay the end of voting. The wait ends at the deadline, so that
// an operator cannot block a release by dissenting once and then staying silent.
func awaitsDissenters(k Case, verdict policy.Verdict, at attest.Time) bool {
	if at >= k.Opening.Deadline {
		return false
	}
	suite, err := k.Policy.Suite(k.Request.Suite)
	if err != nil {
		return false // the policy agrees to no release of an unknown suite
	}
	invited := k.Policy.Invited(suite, k.Request.Architecture)
	// Start with the dissent in this release. An operator that has equivocated voted for
	// two different sets of files.
	dissent := len(verdict.Differ) + len(verdict.Equivocated)
	for _, operator := range withoutResult(verdict) {
		if dissentedEarlier(operator, invited, k.Earlier, verdict.Set) {
			dissent++
		}
	}
	return dissent > suite.MaxDissent
}

// foreseeDissenters looks ahead to the time next, when the waiting release k is evaluated
// again. If k would then be agreed but have to wait for earlier dissenters, it returns a
// transition that gives this reason already, so that the status does not promise a
// signature at the end of the settle time. Otherwise it returns t unchanged.
func foreseeDissenters(t Transition, k Case, next attest.Time) Transition {
	if len(k.Earlier) == 0 {
		return t
	}
	settled := policy.Evaluate(k.Case, next)
	if settled.Outcome != policy.Agreed || !awaitsDissenters(k, settled, next) {
		return t
	}
	return waitForDissenters(t, k, settled)
}

// withoutResult returns the invited operators that have neither voted nor reported that their build failed.
// A fault of a machine and a lapsed key say nothing about the files, so these operators are included.
func withoutResult(verdict policy.Verdict) []string {
	operators := slices.Concat(verdict.Waiting, verdict.Errored, verdict.Lapsed)
	slices.Sort(operators)
	return operators
}

// dissentedEarlier reports whether one of the earlier votes of operator is for another set
// of files than agreed. The admins may since have renamed the operator or replaced its
// rebuilder, so either name identifies the vote.
func dissentedEarlier(operator string, invited []*policy.Rebuilder, earlier []EarlierVote, agreed attest.Digest) bool {
	for _, vote := range earlier {
		if vote.Set == agreed {
			continue
		}
		if vote.Operator == operator {
			return true
		}
		for _, r := range invited {
			if r.Operator == operator && r.Key.Name() == vote.Rebuilder {
				return true
			}
		}
	}
	return false
}

// waitForDissenters changes t, the transition of an agreed release, so that the release
// waits and is evaluated again no later than at its deadline.
//
// Who built what is still secret. So the reason names all operators without a result, which
// is public, and does not say which of them have dissented.
func waitForDissenters(t Transition, k Case, verdict policy.Verdict) Transition {
	deadline := k.Opening.Deadline
	t.Due = min(deadline, verdict.Next)
	t.ReasonCode = policy.ReasonCode{Kind: policy.ReasonOther}
	t.Reason = fmt.Sprintf("waiting for an operator that dissented earlier; %d of %d operators agree, but an earlier attempt or request "+
		"for this version got a vote for other files; no result yet from %s; at the deadline, %v, it is signed without that operator; "+
		"the admins can end the wait by removing an operator that is gone",
		len(verdict.Agree), verdict.Operators, strings.Join(withoutResult(verdict), ", "), deadline)
	return t
}

// reword updates the texts that explain the outcome of a release, if rebuilders' statements
// arrived after voting on it ended. It changes no release's state.
func (c *Coordinator) reword(ctx context.Context) error {
	for {
		n, err := c.store.Reword(ctx, evaluateBatch, func(k Case, at attest.Time) Transition {
			version, known := c.trust.ByDigest(k.Opening.Policy)
			if !known {
				return Transition{} // keeps the stored explanation
			}
			return Judge(version, k, at)
		})
		if err != nil || n < evaluateBatch {
			return err
		}
	}
}

// Limits of the requests for decisions, and pauses before the coordinator tries again.
const (
	// decideBatch is the maximum number of releases that are leased at once.
	decideBatch = 256
	// decideTimeout limits the wait for the answer to one request.
	decideTimeout = 20 * time.Second
	// decideBytes keeps a request for decisions well below bus.MaxMessage.
	decideBytes = bus.MaxMessage / 2

	// policyLag is how long a release waits if this replica has not loaded its policy yet.
	policyLag = 2 * time.Second
	// failurePause is the base of the pause after an unexpected failure.
	failurePause = 15 * time.Second
	// notReadyPause is the base of the pause after a temporary failure, or a refusal that
	// is not final yet.
	notReadyPause = time.Second
)

// decide requests the signer's decisions about the releases that have enough agreeing
// votes and accept no more, until none is due.
//
// Such a release with its votes is called a case, and has the type [Undecided]. Its Terms
// are the content of its opening, the statement that started the release, and include its
// policy and deadline. Each leased case is decided, postponed for another try, or
// expired.
func (c *Coordinator) decide(ctx context.Context) error {
	if err := c.refreshPolicies(ctx); err != nil {
		return err
	}
	for {
		claimed, err := c.store.ClaimUndecided(ctx, decideBatch, leaseTime)
		if err != nil {
			return err
		}
		if len(claimed) == 0 {
			return nil
		}
		if err := c.decideClaimed(ctx, claimed); err != nil {
			return err
		}
	}
}

// decideClaimed sends the cases that this replica has leased to the signer, in as many requests as their size
// requires, and stores the answers.
func (c *Coordinator) decideClaimed(ctx context.Context, claimed []Undecided) error {
	claimed, err := c.dropSuperseded(ctx, claimed)
	if err != nil {
		return err
	}
	for len(claimed) > 0 {
		// The request has the first n cases, but the leases of all remaining cases are
		// extended while it runs.
		n := countFitting(claimed, encodedSize, decideBytes)
		leaseCtx, stopHolding := c.holdLease(ctx, func(ctx context.Context, until time.Time) error { return c.extendLeases(ctx, claimed, until) })
		results, err := c.requestDecisions(leaseCtx, claimed[:n])
		stopHolding()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			// The remaining cases are postponed too, because each further request would wait just as long.
			return c.postponeOrExpire(ctx, claimed, err)
		}
		if err := c.storeDecisions(ctx, claimed[:n], results); err != nil {
			return err
		}
		claimed = claimed[n:]
	}
	return nil
}

// extendLeases extends the leases of cases. If one lease is lost, it still extends the others.
func (c *Coordinator) extendLeases(ctx context.Context, cases []Undecided, until time.Time) error {
	for _, u := range cases {
		err := c.store.Postpone(ctx, u.Release, u.Fence, "", until)
		if err := c.ignoreLostLease(err); err != nil {
			return err
		}
	}
	return nil
}

// dropSuperseded expires the cases that were opened under an older policy, so that their
// requests can be opened again, and returns the other cases. It keeps a case whose policy
// this replica does not know, because another replica has just stored that policy.
func (c *Coordinator) dropSuperseded(ctx context.Context, cases []Undecided) ([]Undecided, error) {
	newest := c.trust.Newest()
	var current []Undecided
	for _, u := range cases {
		version, known := c.trust.ByDigest(u.Terms.Policy)
		if !known || version.Digest == newest.Digest {
			current = append(current, u)
			continue
		}
		// The last argument asks for another attempt at the request.
		err := c.store.Expire(ctx, u.Release, u.Fence, supersededReason(version, newest), policy.ReasonOther, true)
		if err := c.ignoreLostLease(err); err != nil {
			return nil, err
		}
	}
	return current, nil
}

// countFitting returns how many of the first items fit into a message of limit bytes. The first item always
// counts, even if it is too large.
func countFitting[T any](items []T, size func(T) int, limit int) int {
	total := 0
	for i, item := range items {
		total += size(item)
		if i > 0 && total > limit {
			return i
		}
	}
	return len(items)
}

// encodedSize estimates the size of a case in a message, in bytes. An artifact in a list takes at most about
// 500 bytes.
func encodedSize(u Undecided) int {
	const perArtifact = 500
	size := perArtifact * len(u.Artifacts)
	// Beside omits the claim's files if they equal the agreed files.
	if claim := u.Claim.Beside(u.Artifacts); claim != nil && claim.Files != nil {
		size += perArtifact * len(*claim.Files)
	}
	for _, e := range append([]*attest.Envelope{u.Opening, u.Request}, u.Votes...) {
		size += envelopeSize(e)
	}
	return size
}

// envelopeSize estimates the size of an envelope in a message, in bytes. Base64 makes the payload a third
// larger, and the constants are upper limits for the rest.
func envelopeSize(e *attest.Envelope) int {
	const overhead, perSignature = 200, 200
	return len(e.Payload)*4/3 + overhead + perSignature*len(e.Signatures)
}

// requestDecisions returns the signer's answer to each case. An error means that the whole request failed. The
// refusal of a single case is part of that case's answer.
func (c *Coordinator) requestDecisions(ctx context.Context, cases []Undecided) ([]bus.DecideResult, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	req := bus.DecideRequest{Cases: make([]bus.DecideCase, len(cases))}
	for i, u := range cases {
		req.Cases[i] = bus.DecideCase{
			Opening: u.Opening, Request: u.Request, Claim: u.Claim.Beside(u.Artifacts), Votes: u.Votes, Artifacts: u.Artifacts,
		}
	}
	reply, err := c.bus.Decide(ctx, req)
	if err != nil {
		return reply.Results, err
	}
	if len(reply.Results) != len(cases) {
		return reply.Results, fmt.Errorf("signer answered %d of %d cases", len(reply.Results), len(cases))
	}
	return reply.Results, nil
}

// storeDecisions stores the valid decisions among the signer's answers. It postpones or ends the other cases.
func (c *Coordinator) storeDecisions(ctx context.Context, cases []Undecided, results []bus.DecideResult) error {
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	decided := make([]Decision, 0, len(cases))
	for i, u := range cases {
		d, err := c.verifyDecision(u, results[i])
		if err == nil {
			err = checkDecisionTime(d.Decision.Decided, now)
		}
		if err != nil {
			if err := c.postponeOrRefuse(ctx, u, err); err != nil {
				return err
			}
			continue
		}
		decided = append(decided, d)
	}
	if len(decided) == 0 {
		return nil
	}
	notStored, err := c.store.Decide(ctx, decided)
	if err != nil {
		return err
	}
	c.metrics.decided.Add(float64(len(decided) - len(notStored)))
	for _, release := range notStored {
		c.log.WarnContext(ctx, "decision not stored: lease lost, withdrawn, or its policy ended meanwhile", slog.Any("release", release))
	}
	return nil
}

// maxAhead is how far the time of a decision may lie ahead of the database's clock.
const maxAhead = 5 * time.Minute

// checkDecisionTime refuses a decision that is dated too far in the future. Clients would refuse its
// signatures until that time. After such a decision about an index, no decision with an earlier time could
// follow.
func checkDecisionTime(decided attest.Time, now time.Time) error {
	if decided > attest.At(now).Add(maxAhead) {
		return bus.Errorf(bus.KindNotReady, "the signer's clock is more than %v ahead of the database's; fix the clock that is wrong", maxAhead)
	}
	return nil
}

// verifyDecision checks the signer's answer to a case. The coordinator stores only a decision that it has
// verified itself.
func (c *Coordinator) verifyDecision(u Undecided, r bus.DecideResult) (Decision, error) {
	if r.Error != nil {
		return Decision{}, r.Error
	}
	version, known := c.trust.ByDigest(u.Terms.Policy)
	if !known {
		return Decision{}, bus.Errorf(bus.KindNotReady, "policy of the release is not loaded yet")
	}
	if r.Decision == nil {
		return Decision{}, errors.New("signer answered without a decision")
	}
	d, err := attest.ParseDecision(r.Decision.Payload)
	if err != nil {
		return Decision{}, err
	}
	key, err := version.SignerKey(d.Signer)
	if err != nil {
		return Decision{}, err
	}
	logged, err := newLogEntry(r.Decision, key) // verifies the signature
	if err != nil {
		return Decision{}, err
	}
	if d.Release != u.Release || d.Policy != version.Digest {
		return Decision{}, fmt.Errorf("signer decided release %s, was asked about %s", d.Release.Short(), u.Release.Short())
	}
	if err := d.Decides(u.Artifacts); err != nil {
		return Decision{}, err
	}
	if err := checkNoVoteOmitted(u, version, d); err != nil {
		return Decision{}, err
	}
	suite, err := version.Suite(u.Suite)
	if err != nil {
		return Decision{}, err
	}
	return Decision{
		Release: u.Release, Fence: u.Fence, Envelope: r.Decision, Decision: d, Entry: logged, Expires: version.Expires,
		Certificates: suite.SigningCertificates(u.Artifacts),
	}, nil
}

// checkNoVoteOmitted returns an error if the decision omits a statement (a rebuilder's
// vote or failure report) that the signer was sent and that counts at the time of the
// decision. The signer may omit statements that do not count, but that is rare. So the
// votes are recounted only if a statement is missing.
func checkNoVoteOmitted(u Undecided, version *policy.Version, d attest.Decision) error {
	unlisted := func(e *attest.Envelope) bool { return !slices.Contains(d.Votes, e.Digest()) }
	if !slices.ContainsFunc(u.Votes, unlisted) {
		return nil
	}
	recount := policy.Case{
		Policy: version, RequestDigest: u.RequestDigest, Opening: u.Terms, Release: u.Release, Claim: u.Claim,
		Lists: map[attest.Digest]attest.Artifacts{d.Set: u.Artifacts},
	}
	var err error
	recount.Request, err = attest.ParseRequest(u.Request.Payload)
	if err != nil {
		return err
	}
	for _, e := range u.Votes {
		r, err := attest.ParseRebuild(e.Payload)
		if err != nil {
			return err
		}
		recount.Votes = append(recount.Votes, policy.Vote{Rebuild: r, Statement: e.Digest()})
	}
	accepted := policy.Evaluate(recount, d.Decided).Accepted
	for i, e := range u.Votes {
		if unlisted(e) && slices.Contains(accepted, recount.Votes[i].Statement) {
			return fmt.Errorf("signer's decision leaves out a counted statement of %s that the signer received; check the signer's log",
				recount.Votes[i].Rebuilder)
		}
	}
	return nil
}

// notSigned is the prefix of the status text of a release that the signer refuses
// although the operators agreed.
const notSigned = "the signer does not sign it: "

// postponeOrRefuse handles a case that the signer has answered without a usable decision. It ends the release
// if the signer has refused it several times in a row, and otherwise postpones it. The signer's claim that the
// deadline has passed does not count as a refusal, because the database's clock decides that.
func (c *Coordinator) postponeOrRefuse(ctx context.Context, u Undecided, why error) error {
	// A refusal does not count either while the signer may lack recent log entries, such as
	// a new policy.
	refused := isRefusal(why) && reason.OfError(why) != bus.CodeExpired && c.checkSignerIsInformed(ctx) == nil
	isFinal := c.decisionFailures.countRefusal(u.Release, refused)
	if !isFinal {
		return c.postponeOrExpire(ctx, []Undecided{u}, why)
	}
	c.log.WarnContext(ctx, "release refused", slog.Any("release", u.Release), slog.Any("reason", why))
	message := notSigned + withoutSecrets(why.Error(), u.Artifacts)
	// Another attempt can succeed only under a different policy.
	reopen := u.Terms.Policy != c.trust.Newest().Digest
	return c.ignoreLostLease(c.store.Expire(ctx, u.Release, u.Fence, message, policy.ReasonSignerRefuses, reopen))
}

// postponeOrExpire schedules cases for another try, and stores the reason, which the release's status shows.
// It expires a case whose deadline and grace period have passed, because no decision can come any more.
func (c *Coordinator) postponeOrExpire(ctx context.Context, cases []Undecided, why error) error {
	now, err := c.store.Now(ctx)
	if err != nil {
		return err
	}
	kind := toBusError(why).Kind
	pause := failurePause
	if kind == bus.KindNotReady || kind == bus.KindUnavailable || isRefusal(why) {
		pause = notReadyPause
	}
	for _, u := range cases {
		c.metrics.undecided.WithLabelValues(string(kind)).Inc()
		c.log.WarnContext(ctx, "release not decided", slog.Any("release", u.Release), slog.Any("kind", kind), slog.Any("reason", why))
		expire := attest.At(now) > u.Terms.Deadline.Add(policy.Grace)
		message := "the vote set is closed, but the signer has not decided"
		if expire {
			message = fmt.Sprintf("the deadline of %v passed before the signer decided", u.Terms.Deadline)
		}
		message += ": " + withoutSecrets(attest.CleanReason(why.Error()), u.Artifacts)
		if kind == bus.KindNotReady {
			message = c.withDelay(message)
		}
		if expire {
			// The last argument asks for another attempt at the request.
			err = c.store.Expire(ctx, u.Release, u.Fence, message, policy.ReasonDeadline, true)
		} else {
			// The jitter makes the delay between pause and twice that.
			err = c.store.Postpone(ctx, u.Release, u.Fence, message, now.Add(retry.Jitter(2*pause)))
		}
		if err := c.ignoreLostLease(err); err != nil {
			return err
		}
	}
	return nil
}

// ignoreLostLease returns nil if err only says that the lease was lost, and otherwise err. The worker that now
// has the lease finishes the work.
func (c *Coordinator) ignoreLostLease(err error) error {
	if errors.Is(err, ErrFenced) {
		c.log.Info("lease lost to another worker", slog.Any("reason", err))
		return nil
	}
	return err
}

// hexRun matches a digest, even if it is shortened.
var hexRun = regexp.MustCompile(`[0-9a-fA-F]{12,}`)

// withoutSecrets removes the names of files, and anything that looks like a digest, from
// the message s. They stay secret until the decision is in the log, so that no rebuilder
// can copy another's result.
func withoutSecrets(s string, files attest.Artifacts) string {
	for _, a := range files {
		s = strings.ReplaceAll(s, a.Name, "…")
	}
	return hexRun.ReplaceAllString(s, "…")
}

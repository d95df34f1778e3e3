package rebuilder

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// produce returns the result for j, and stores it in the spool (the agent's state
// directory). A result is the unsigned outcome of a build. Each release is one attempt at a
// publisher's request, and the result of an expired attempt can often be signed for the
// next one. So produce builds only if the spool has neither a result for j nor a reusable
// result of an earlier attempt.
//
// The error is errEnded if the release has ended, errNoTime if its deadline left too little
// time, errOutlived if it has ended but the result is kept for the next attempt, or a
// [faultError] for a fault of this machine.
func (a *Agent) produce(ctx context.Context, j *job) (result, error) {
	// If the spool has no readable result for j, reuse one or build.
	res, err := a.Spool.result(j.id)
	if err == nil {
		return res, nil
	}
	if earlier, found := a.Spool.resultFor(j.opening.Request); found && earlier.release != j.id {
		if res, ok := a.reuse(ctx, earlier, j); ok {
			return res, nil
		}
	}
	report, outlived, err := a.buildUnlessEnded(ctx, j)
	if err != nil {
		return result{}, err
	}
	if !isFinal(report.Outcome) {
		return result{}, &faultError{report}
	}
	res, err = a.resultOf(j, report)
	if err == nil {
		err = a.Spool.putResult(j, res)
	}
	if err != nil {
		return result{}, a.statementFault(ctx, j, err)
	}
	if outlived {
		return result{}, errOutlived
	}
	return res, nil
}

// reuse stores the result of an earlier attempt as the result of j, if
// [Agent.checkReusable] permits it. In either case, it drops the result of the earlier
// attempt.
func (a *Agent) reuse(ctx context.Context, earlier keptResult, j *job) (_ result, ok bool) {
	log := a.Log.With(slog.Any("release", j.id), slog.Any("earlier", earlier.release))
	res, err := a.Spool.result(earlier.release)
	if err == nil {
		err = a.checkReusable(ctx, earlier, res, j)
	}
	if err == nil {
		err = a.Spool.copyResult(earlier.release, j, res)
	}
	if err := a.Spool.dropResult(earlier); err != nil {
		log.WarnContext(ctx, "cleaning the spool failed", slog.Any("reason", err))
	}
	if err != nil {
		log.InfoContext(ctx, "the result of the earlier attempt is not used again", slog.Any("reason", err))
		return result{}, false
	}
	a.metrics.tasks.WithLabelValues("reused").Inc()
	log.InfoContext(ctx, "using the result of the earlier attempt")
	return res, true
}

// checkReusable returns an error if j needs a new build although an earlier attempt has the
// result res.
func (a *Agent) checkReusable(ctx context.Context, earlier keptResult, res result, j *job) error {
	built, err := attest.ParseRebuild(res.Statement)
	if err != nil {
		return err
	}
	if built.Isolation != a.Sandbox.Level() {
		return errors.New("the rebuilder's isolation level has changed")
	}
	before, err := a.checkSameBuild(earlier.opening, j)
	if err != nil {
		return err
	}
	for _, name := range res.Names {
		if err := j.suite.CheckFileName(j.request.Source, name); err != nil {
			return err
		}
	}
	// A failure is reused only if it was never signed, and if the policy still has the
	// archives and tag rules under which the build failed.
	if built.Outcome != attest.Built {
		if earlier.hasStatement {
			return errors.New("the build failed, and a failed build is repeated in each attempt")
		}
		if !reflect.DeepEqual(before.archives, j.archives) || !reflect.DeepEqual(before.suite.Tags, j.suite.Tags) {
			return errors.New("the build has failed, and the policy has other archives or tag rules now")
		}
	}
	// The earlier attempt got this vote under the same policy, and still expired. Repeat
	// the vote only if that attempt lacked votes.
	if earlier.hasStatement && earlier.opening.Policy == j.opening.Policy {
		return a.checkLackedVotes(ctx, earlier.release)
	}
	return nil
}

// checkLackedVotes returns an error unless the coordinator reports that fewer operators
// voted on release, an earlier attempt, than its threshold. If enough voted, their votes
// may have differed, and the same votes would make the next attempt expire too. The agent
// cannot tell, because digests are secret while attempts remain.
func (a *Agent) checkLackedVotes(ctx context.Context, release attest.Digest) error {
	reply, err := a.requestStatus(ctx, bus.StatusRequest{Release: release})
	if err != nil {
		return err
	}
	voted := map[string]bool{}
	for _, v := range reply.Release.Votes {
		// These views mean that the operator has cast a vote.
		if slices.Contains([]string{"reported", "agrees", "differs", "equivocated"}, v.View) {
			voted[v.Operator] = true
		}
	}
	if len(voted) >= reply.Release.Threshold {
		return errors.New("the attempt has expired although enough operators had voted")
	}
	return nil
}

// buildTerms are the parts of a policy that affect a build.
type buildTerms struct {
	suite    *policy.Suite
	archives []policy.Archive
}

// checkSameBuild returns an error unless a build for an earlier attempt is also valid for
// j. earlier is that attempt's opening, the coordinator's signed start of the release.
// checkSameBuild returns the terms of the earlier attempt's policy.
//
// Back-end, recipe and image need no check: the request names them, and j's policy has
// admitted the request.
func (a *Agent) checkSameBuild(earlier attest.Opening, j *job) (buildTerms, error) {
	if earlier.Request != j.opening.Request {
		return buildTerms{}, errors.New("the next attempt is about another request")
	}
	p, known := a.Trust.ByDigest(earlier.Policy)
	if !known {
		return buildTerms{}, errors.New("the policy of the earlier attempt is unknown")
	}
	// The key may have been replaced because the machine was compromised, so do not reuse
	// the build.
	listed, err := p.Rebuilder(a.Name)
	if err != nil || listed.Key.String() != a.Key.VerifierKey.String() {
		return buildTerms{}, errors.New("the rebuilder has another key now")
	}
	suite, err := p.Suite(j.request.Suite)
	if err != nil {
		return buildTerms{}, err
	}
	before := buildTerms{suite, p.SuiteArchives(suite)}
	return before, before.checkStillValidFor(j)
}

// checkStillValidFor returns an error if j's policy might refuse or change a build that was
// made under t.
func (t buildTerms) checkStillValidFor(j *job) error {
	if !t.suite.MinIsolation.AtLeast(j.suite.MinIsolation) {
		return errors.New("the suite requires more isolation now")
	}
	tagKeys := j.suite.TagKeys(j.request.Source)
	if !slices.EqualFunc(t.suite.TagKeys(j.request.Source), tagKeys, policy.TagKey.Equal) {
		return errors.New("the source has other tag keys now")
	}
	// An added archive matters too: once the suite has an apt archive, a signed tag must
	// not be built without a build environment.
	if len(tagKeys) > 0 && len(t.archives) != len(j.archives) {
		return errors.New("the suite has other archives now")
	}
	// The archives matter only if the recipe lists packages for a build environment, or if
	// the source has tag keys, which must have signed its Git tag.
	hasList := slices.ContainsFunc(j.request.Recipe.Sources, func(s attest.Source) bool { return s.Name == buildenv.SourceName })
	if !hasList && len(tagKeys) == 0 {
		return nil
	}
	for _, old := range t.archives {
		if !slices.ContainsFunc(j.archives, func(now policy.Archive) bool { return extendsArchive(now, old) }) {
			return errors.New("the archive " + old.Name + " has changed or lost a key")
		}
	}
	return nil
}

// extendsArchive reports whether current equals old, except that it may have additional
// keys.
func extendsArchive(current, old policy.Archive) bool {
	if !containsAll(current.Keys, old.Keys) || !containsAll(current.SnapshotKeys, old.SnapshotKeys) {
		return false
	}
	current.Keys, current.SnapshotKeys = old.Keys, old.SnapshotKeys
	return reflect.DeepEqual(current, old)
}

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

// pendingResultsLoop turns stored results into statements until ctx ends. It handles
// results whose statement could not be deposited (stored at the coordinator before it is
// published), and results whose request has a new attempt. It needs neither a build slot
// nor the new task, which may be waiting behind a long build or go to another machine.
func (a *Agent) pendingResultsLoop(ctx context.Context) error {
	pauses := retry.Pauses{First: a.statusPause, Longest: 4 * a.statusPause}
	for {
		if err := a.advanceResults(ctx); err == nil {
			pauses.Reset()
		} else if ctx.Err() == nil {
			a.metrics.failures.WithLabelValues("statement").Inc()
			a.Log.WarnContext(ctx, "a finished build has no statement yet, retrying", slog.Any("reason", err))
		}
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

// advanceResults calls advanceResult for the stored results that have no statement yet, or
// whose attempt may have expired because of its deadline or a newer policy. It stops if ctx
// ends or the coordinator is unavailable.
func (a *Agent) advanceResults(ctx context.Context) error {
	var errs []error
	for _, k := range a.Spool.keptResults() {
		attemptIsLive := k.opening.Policy == a.Trust.Newest().Digest && time.Now().Before(k.opening.Deadline.Time())
		if k.hasStatement && attemptIsLive {
			continue
		}
		err := a.advanceResult(ctx, k)
		if err != nil {
			errs = append(errs, err)
		}
		if ctx.Err() != nil || bus.KindOf(err) == bus.KindUnavailable {
			break // the remaining results would fail too
		}
	}
	return errors.Join(errs...)
}

// advanceResult takes the next possible step for the stored result k. It signs the result
// for the request's next attempt, signs it for its own release, or drops it if it is no
// longer needed. It does nothing while a slot works on the request.
func (a *Agent) advanceResult(ctx context.Context, k keptResult) error {
	if a.isReserved(k.opening.Request) {
		return nil
	}
	reply, err := a.requestStatus(ctx, bus.StatusRequest{Release: k.release})
	if bus.KindOf(err) == bus.KindUnavailable {
		return err
	}
	status := reply.Release // nil if the request failed, as when the coordinator does not know the release
	var next *job
	var noFurtherAttempt error
	if hasEnded(status) {
		next, noFurtherAttempt = a.nextAttempt(ctx, status)
		// It is not known yet whether another attempt follows.
		if next == nil && noFurtherAttempt == nil {
			return nil
		}
	}
	if !a.reserveRequest(k.opening.Request, k.release) {
		return nil
	}
	defer a.freeRequest(k.opening.Request)
	if latest, _ := a.Spool.resultFor(k.opening.Request); latest != k {
		return nil // a slot has handled it in the meantime
	}
	switch {
	// The release has ended, and the request has a new attempt.
	case next != nil:
		if _, ok := a.reuse(ctx, k, next); !ok {
			return nil
		}
		return a.signStoredResult(ctx, next.id)
	// The release is not known to have ended, and still needs its statement.
	case noFurtherAttempt == nil && !k.hasStatement:
		return a.signStoredResult(ctx, k.release)
	// No further attempt will need the result, or the status request has failed.
	case noFurtherAttempt != nil, status == nil, status.Final:
		return a.Spool.dropResult(k)
	}
	return nil
}

// signStoredResult signs, deposits and publishes the final statement about a release whose
// result is in the spool.
func (a *Agent) signStoredResult(ctx context.Context, release attest.Digest) error {
	task, err := a.Spool.Task(release)
	if err != nil {
		return err
	}
	j, err := jobOf(task)
	if err != nil {
		return err
	}
	_, hasFinal, err := a.Spool.LastWord(release)
	if err != nil {
		return err
	}
	if hasFinal { // the statement was stored, but a disk error hid that from the caller
		a.Spool.markHasStatement(j)
		return a.publishFinalStatement(ctx, release)
	}
	res, err := a.Spool.result(release)
	if errors.Is(err, fs.ErrNotExist) {
		return a.Spool.dropResult(keptResult{release: release, opening: j.opening})
	}
	if err != nil {
		return err
	}
	_, err = a.signAndDeposit(ctx, j, res, time.Now(), a.depositor(ctx, depositTimeout))
	if errors.Is(err, errAnswered) {
		return nil
	}
	if err != nil {
		return err
	}
	return a.publishFinalStatement(ctx, release)
}

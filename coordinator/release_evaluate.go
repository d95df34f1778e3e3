package coordinator

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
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

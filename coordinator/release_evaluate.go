package coordinator

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// evaluateBatch bounds the releases that one transaction judges.
const evaluateBatch = 256

// evaluate judges every release that is due: whose votes may decide it, whose
// settle time or deadline has passed.
func (c *Coordinator) evaluate(ctx context.Context) error {
	if err := c.refresh(ctx); err != nil {
		return err
	}
	for {
		n, err := c.store.EvaluateDue(ctx, evaluateBatch, c.judge)
		if err != nil || n < evaluateBatch {
			return err
		}
	}
}

// judge turns the verdict on a case into what the store does with it. It is
// called under the release's lock, so nothing can be counted beside it.
func (c *Coordinator) judge(k Case, at attest.Time) Transition {
	version, known := c.trust.ByDigest(k.Opening.Policy)
	if !known {
		// Stored by another replica a moment ago; its notification loads it.
		return Transition{State: Building, Reason: "waiting for the coordinator to load the policy", Due: at.Add(policyLag)}
	}
	t := Judge(version, k, at)
	if newest := c.trust.Newest(); newest.Digest != version.Digest {
		return Transition{
			State: Expired, Retry: true, PolicyEnded: true, Views: t.Views,
			Reason: superseded(version, newest), ReasonCode: policy.ReasonCode{Kind: policy.ReasonOther},
		}
	}
	t.PolicyEnded = at >= version.Expires
	if t.Close {
		if err := c.acceptable(version, k, t.Set); err != nil {
			return Transition{State: Conflict, Reason: err.Error(), ReasonCode: policy.ReasonCode{Kind: policy.ReasonSuiteRefuses}, Views: t.Views}
		}
	}
	if t.State == Expired && at <= min(k.Opening.Deadline, version.Expires-1) {
		t.Again = at.Add(pauseAfter(k.Opening.Attempt, c.retryAfter))
	}
	return t
}

// Judge turns the verdict on a case into a transition. All that anybody is told of
// a release's votes comes from here.
func Judge(version *policy.Version, k Case, at attest.Time) Transition {
	k.Policy = version
	// Reports of builds that the deadline ended are waited for: until then it is not over.
	if deadline := k.Opening.Deadline; at > deadline && at <= deadline.Add(ReportTime) {
		at = deadline
	}
	verdict := policy.Evaluate(k.Case, at)
	t := Transition{
		State: Building, Reason: withoutSecrets(verdict.Progress, nil), Explanation: verdict.Explanation, Due: verdict.Next, Retry: verdict.Retry,
		ReasonCode: verdict.ProgressCode, ExplanationCode: verdict.ExplanationCode,
	}
	t.ReasonCode.Detail = withoutSecrets(t.ReasonCode.Detail, nil)
	t.ReasonCode.Download = withoutSecrets(t.ReasonCode.Download, nil)
	if t.Due > k.Opening.Deadline {
		t.Due = t.Due.Add(ReportTime)
	}
	if suite, err := version.Suite(k.Request.Suite); err == nil && verdict.Views != nil {
		for _, r := range version.Invited(suite, k.Request.Architecture) {
			t.Views = append(t.Views, verdict.Views[r.Key.Name()])
		}
	}
	switch verdict.Outcome {
	case policy.Waiting:
	case policy.Held:
		t.State = Held
	case policy.Conflict:
		t.State = Conflict
	case policy.Expired:
		t.State = Expired
	case policy.Withdrawn:
		t.State = Withdrawn
	case policy.Agreed:
		t.Close = true
		t.Set = verdict.Set
		t.Reason = t.Reason + "; waiting for the signer's decision"
	}
	return t
}

// Bounds of the pause after an attempt that faults of machines ended before its deadline.
const (
	// RetryAfter is the pause after the first attempt.
	RetryAfter = time.Minute
	// longestPause is the pause after a late attempt.
	longestPause = time.Hour
)

// pauseAfter grows fourfold with each attempt: what nobody has mended in a minute
// takes a person, who may be asleep.
func pauseAfter(attempt int, first time.Duration) time.Duration {
	for ; attempt > 1 && first < longestPause; attempt-- {
		first *= 4
	}
	return min(first, longestPause)
}

// acceptable refuses an agreed set that the signer would refuse.
func (c *Coordinator) acceptable(version *policy.Version, k Case, set attest.Digest) error {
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

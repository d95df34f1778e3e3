//go:build e2e

package cycle_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EWhoTriesAgainIsWaitedForAndDecidesInTheSameAttempt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	r, b := h.Request(t, "1.0", nil), harness.Build(t, "1.0", "")
	release := h.Submit(t, r)
	again := attest.At(time.Now().Add(time.Minute))
	h.Report(t, release, 0, r, attest.InfraError, map[string]string{
		attest.EnvironmentCause: string(attest.CauseDependencies), attest.EnvironmentRemedy: "install libfoo-dev", attest.EnvironmentAgain: again.String(),
	})
	h.Report(t, release, 1, r, attest.InfraError, nil)
	h.Publish(t, "rebuilder-3", h.Statement(t, release, h.Rebuilders[2], b))
	s := h.Await(t, release, "said to wait for the first", func(s *bus.ReleaseStatus) bool {
		if s.Reason == "" || s.State != bus.StateBuilding {
			t.Errorf("%s with reason %q", s.State, s.Reason)
		}
		return strings.Contains(s.Reason, "; waiting for operator-1 until ")
	})
	if want := "operator-1 could not build: a build dependency is not installed (fix: install libfoo-dev; it tries again from "; !strings.Contains(s.Reason, want) {
		t.Errorf("reason %q does not say %q", s.Reason, want)
	}
	h.Publish(t, "rebuilder-1", h.Statement(t, release, h.Rebuilders[0], b))
	if s := h.AwaitState(t, release, bus.StateSigned); s.Attempt != 1 {
		t.Errorf("signed in attempt %d", s.Attempt)
	}
}

func TestE2EAfterFaultsOfMachinesTheNextAttemptWaitsAndIsSigned(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{RetryAfter: 2 * time.Second, Change: func(p *policy.Policy) { p.Suites[0].Retries = 1 }})
	r := h.Request(t, "1.0", nil)
	first := h.Submit(t, r)
	for i := range h.Rebuilders[:2] {
		h.Report(t, first, i, r, attest.InfraError, map[string]string{attest.EnvironmentCause: string(attest.CauseDisk)})
	}
	ended := h.AwaitState(t, first, bus.StateExpired)
	if !strings.Contains(ended.Reason, "operator-1, operator-2 could not build: the disk is full") || !strings.Contains(ended.Reason, "; attempt 2 follow") || ended.Final {
		t.Errorf("final %v, reason %q", ended.Final, ended.Reason)
	}
	s := h.Await(t, first, "followed by another attempt", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	second := h.Await(t, s.Newest, "open", func(*bus.ReleaseStatus) bool { return true })
	over, err := h.Reader.View(t.Context(), first)
	testkit.Check(t, err)
	if second.Opened < over.EndedAt+2 {
		t.Errorf("attempt 2 was opened at %v, attempt 1 ended at %v", second.Opened, over.EndedAt)
	}
	h.VoteAll(t, second.Release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, second.Release, bus.StateSigned)
}

func TestE2EAReportLongAfterTheDeadlineIsAcknowledgedAndShown(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 0 }})
	r := h.Request(t, "1.0", nil)
	release := h.Submit(t, r)
	h.AwaitState(t, release, bus.StateExpired)
	v := h.Report(t, release, 0, r, attest.TimedOut, nil)
	rejected, _, late := h.Answers(t, "rebuilder-1", v.Envelope.Digest())
	if len(rejected) != 0 || !slices.Equal(late, []attest.Digest{v.Envelope.Digest()}) {
		t.Errorf("rejected %v, late %v; want a receipt that says late", rejected, late)
	}
	s := h.Await(t, release, "told of", func(s *bus.ReleaseStatus) bool {
		return strings.Contains(s.Reason, "operator-1 reported a failure, too late to count; no answer from operator-2, operator-3")
	})
	if s.Votes[0].View != string(policy.ViewBuildFailed) || s.State != bus.StateExpired {
		t.Errorf("%s, with view %s", s.State, s.Votes[0].View)
	}
}

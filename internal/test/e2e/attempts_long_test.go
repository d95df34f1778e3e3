//go:build long

package e2e_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestLongWhoTriesAgainIsWaitedForAndDecidesInTheSameAttempt(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	r, b := h.request(t, "1.0", nil), build(t, "1.0", "")
	release := h.submit(t, r)
	again := attest.At(time.Now().Add(time.Minute))
	h.report(t, release, 0, r, attest.InfraError, map[string]string{
		attest.EnvironmentCause: string(attest.CauseDependencies), attest.EnvironmentRemedy: "install libfoo-dev", attest.EnvironmentAgain: again.String(),
	})
	h.report(t, release, 1, r, attest.InfraError, nil)
	h.publish(t, "rebuilder-3", h.statement(t, release, h.Rebuilders[2], b))
	s := h.await(t, release, "said to wait for the first", func(s *bus.ReleaseStatus) bool {
		if s.Reason == "" || s.State != string(coordinator.Building) {
			t.Errorf("%s with reason %q", s.State, s.Reason)
		}
		return strings.Contains(s.Reason, "; waiting for operator-1 until ")
	})
	if want := "operator-1 could not build: a build dependency is not installed (fix: install libfoo-dev; it tries again from "; !strings.Contains(s.Reason, want) {
		t.Errorf("reason %q does not say %q", s.Reason, want)
	}
	h.publish(t, "rebuilder-1", h.statement(t, release, h.Rebuilders[0], b))
	if s := h.awaitState(t, release, coordinator.Signed); s.Attempt != 1 {
		t.Errorf("signed in attempt %d", s.Attempt)
	}
}

func TestLongAfterFaultsOfMachinesTheNextAttemptWaitsAndIsSigned(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{retryAfter: 2 * time.Second, change: func(p *policy.Policy) { p.Suites[0].Retries = 1 }})
	r := h.request(t, "1.0", nil)
	first := h.submit(t, r)
	for i := range h.Rebuilders[:2] {
		h.report(t, first, i, r, attest.InfraError, map[string]string{attest.EnvironmentCause: string(attest.CauseDisk)})
	}
	ended := h.awaitState(t, first, coordinator.Expired)
	if !strings.Contains(ended.Reason, "operator-1, operator-2 could not build: the disk is full") || !strings.Contains(ended.Reason, "; attempt 2 follow") || ended.Final {
		t.Errorf("final %v, reason %q", ended.Final, ended.Reason)
	}
	s := h.await(t, first, "followed by another attempt", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	second := h.await(t, s.Newest, "open", func(*bus.ReleaseStatus) bool { return true })
	over, err := h.reader.View(t.Context(), first)
	if err != nil {
		t.Fatal(err)
	}
	if second.Opened < over.EndedAt+2 {
		t.Errorf("attempt 2 was opened at %v, attempt 1 ended at %v", second.Opened, over.EndedAt)
	}
	h.voteAll(t, second.Release, build(t, "1.0", ""))
	h.awaitState(t, second.Release, coordinator.Signed)
}

func TestLongAReportLongAfterTheDeadlineIsAcknowledgedAndShown(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 0 }})
	r := h.request(t, "1.0", nil)
	release := h.submit(t, r)
	h.awaitState(t, release, coordinator.Expired)
	v := h.report(t, release, 0, r, attest.TimedOut, nil)
	rejected, _, late := h.answers(t, "rebuilder-1", v.Envelope.Digest())
	if len(rejected) != 0 || !slices.Equal(late, []attest.Digest{v.Envelope.Digest()}) {
		t.Errorf("rejected %v, late %v; want a receipt that says late", rejected, late)
	}
	s := h.await(t, release, "told of", func(s *bus.ReleaseStatus) bool {
		return strings.Contains(s.Reason, "operator-1 reported a failure, too late to count; no answer from operator-2, operator-3")
	})
	if s.Votes[0].View != string(policy.ViewBuildFailed) || s.State != string(coordinator.Expired) {
		t.Errorf("%s, with view %s", s.State, s.Votes[0].View)
	}
}

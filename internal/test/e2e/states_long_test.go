//go:build long

package e2e_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestLongDissentHoldsAReleaseUntilItsDeadlineAndNothingIsSigned(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{rebuilders: 4, threshold: 3, change: func(p *policy.Policy) {
		p.Suites[0].Deadline, p.Suites[0].Retries = 10, 0
	}})
	release := h.submit(t, h.request(t, "1.0", nil))
	h.publish(t, "rebuilder-4", h.statement(t, release, h.Rebuilders[3], build(t, "1.0", "different")))
	// The dissent is counted first: three that agree before it would decide.
	h.await(t, release, "reported on by the fourth", func(s *bus.ReleaseStatus) bool {
		return slices.ContainsFunc(s.Votes, func(v bus.VoteStatus) bool { return v.Rebuilder == "rebuilder-4" && v.View == "reported" })
	})
	b := build(t, "1.0", "")
	for _, key := range h.Rebuilders[:3] {
		h.publish(t, key.Name(), h.statement(t, release, key, b))
	}
	s := h.awaitState(t, release, coordinator.Held)
	if !strings.Contains(s.Reason, "more operators differ than the suite allows") {
		t.Errorf("reason %q does not tell of the dissent", s.Reason)
	}
	s = h.awaitState(t, release, coordinator.Expired)
	if !s.Final || h.device.made.Load() != 0 {
		t.Errorf("final %v, %d signatures made", s.Final, h.device.made.Load())
	}
	wantReason(t, s, "the deadline of ", "passed before the release was decided; 3 of 4 operators agree, but the suite allows no dissent; operator-4 differs; no attempt is left")
}

func TestLongWithoutVotesEveryAttemptExpiresAndThenTheRequestIsOver(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 1 }})
	r := h.request(t, "1.0", nil)
	first := h.submit(t, r)
	s := h.await(t, first, "superseded", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	second := h.await(t, s.Newest, "over", func(s *bus.ReleaseStatus) bool { return s.Final })
	if second.State != string(coordinator.Expired) || second.Attempt != 2 || second.Newest != second.Release {
		t.Errorf("got %+v, want the second attempt expired, and no third", second)
	}
	if again := h.submit(t, r); again != second.Release {
		t.Error("the resubmitted request is not answered with its newest release")
	}
}

func TestLongTheLargestDebianSourceIsSignedEndToEnd(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	names := make([]string, 521)
	for i := range names {
		names[i] = fmt.Sprintf("libreoffice-l10n-%03d_1.0_all.deb", i)
	}
	b := build(t, "1.0", "", names...)
	release := h.submit(t, h.request(t, "1.0", b.artifacts))
	h.voteAll(t, release, b)
	s := h.awaitState(t, release, coordinator.Signed)
	if len(s.Artifacts) != len(names) || h.device.made.Load() != int64(len(names)) {
		t.Fatalf("%d artifacts, %d signatures made; want %d", len(s.Artifacts), h.device.made.Load(), len(names))
	}
	last := s.Artifacts[len(names)-1]
	if _, err := openpgp.Verify(h.Certificate, last.Signatures[0].Signature, bytes.NewReader(b.files[len(names)-1])); err != nil {
		t.Error(err)
	}
}

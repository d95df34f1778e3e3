//go:build e2e

package cycle_test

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
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EDissentHoldsAReleaseUntilItsDeadlineAndNothingIsSigned(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 4, Threshold: 3, Change: func(p *policy.Policy) {
		p.Suites[0].Deadline, p.Suites[0].Retries = 10, 0
	}})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.Publish(t, "rebuilder-4", h.Statement(t, release, h.Rebuilders[3], harness.Build(t, "1.0", "different")))
	// The dissent is counted first: three that agree before it would decide.
	h.Await(t, release, "reported on by the fourth", func(s *bus.ReleaseStatus) bool {
		return slices.ContainsFunc(s.Votes, func(v bus.VoteStatus) bool { return v.Rebuilder == "rebuilder-4" && v.View == "reported" })
	})
	b := harness.Build(t, "1.0", "")
	for _, key := range h.Rebuilders[:3] {
		h.Publish(t, key.Name(), h.Statement(t, release, key, b))
	}
	s := h.AwaitState(t, release, coordinator.Held)
	if !strings.Contains(s.Reason, "more operators differ than the suite allows") {
		t.Errorf("reason %q does not tell of the dissent", s.Reason)
	}
	s = h.AwaitState(t, release, coordinator.Expired)
	if !s.Final || h.Device.Made.Load() != 0 {
		t.Errorf("final %v, %d signatures made", s.Final, h.Device.Made.Load())
	}
	wantReason(t, s, "the deadline of ", "passed before the release was decided; 3 of 4 operators agree, but the suite allows no dissent; operator-4 differs; no attempt is left")
}

func TestE2EWithoutVotesEveryAttemptExpiresAndThenTheRequestIsOver(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 1 }})
	r := h.Request(t, "1.0", nil)
	first := h.Submit(t, r)
	s := h.Await(t, first, "superseded", func(s *bus.ReleaseStatus) bool { return s.Newest != first })
	second := h.Await(t, s.Newest, "over", func(s *bus.ReleaseStatus) bool { return s.Final })
	if second.State != string(coordinator.Expired) || second.Attempt != 2 || second.Newest != second.Release {
		t.Errorf("got %+v, want the second attempt expired, and no third", second)
	}
	if again := h.Submit(t, r); again != second.Release {
		t.Error("the resubmitted request is not answered with its newest release")
	}
}

func TestE2ETheLargestDebianSourceIsSignedEndToEnd(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	names := make([]string, 521)
	for i := range names {
		names[i] = fmt.Sprintf("libreoffice-l10n-%03d_1.0_all.deb", i)
	}
	b := harness.Build(t, "1.0", "", names...)
	release := h.Submit(t, h.Request(t, "1.0", b.Artifacts))
	h.VoteAll(t, release, b)
	s := h.AwaitState(t, release, coordinator.Signed)
	if len(s.Artifacts) != len(names) || h.Device.Made.Load() != int64(len(names)) {
		t.Fatalf("%d artifacts, %d signatures made; want %d", len(s.Artifacts), h.Device.Made.Load(), len(names))
	}
	last := s.Artifacts[len(names)-1]
	if _, err := openpgp.Verify(h.Certificate, last.Signatures[0].Signature, bytes.NewReader(b.Files[len(names)-1])); err != nil {
		t.Error(err)
	}
}

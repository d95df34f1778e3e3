//go:build e2e

package cycle_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EThePublisherMayHaveAsManyReleasesOpenAsItsQuota(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Publishers[0].Quota = 1 }})
	first := h.Request(t, "1.0", nil)
	release := h.Submit(t, first)
	second := h.Submit(t, h.Request(t, "2.0", nil))
	wantPosition(t, h, second, "1 of 1")
	if again := h.Submit(t, first); again != release {
		t.Error("repeating a request counts against the quota")
	}
	h.VoteAll(t, release, harness.Build(t, "1.0", ""))
	h.AwaitState(t, release, bus.StateSigned)
	h.AwaitState(t, second, bus.StateBuilding)
}

// wantReason fails the test unless a release's reason begins and goes on as given.
func wantReason(t *testing.T, s *bus.ReleaseStatus, begins, says string) {
	t.Helper()
	if !strings.HasPrefix(s.Reason, begins) || !strings.Contains(s.Reason, says) {
		t.Errorf("%s: reason %q does not begin with %q and say %q", s.State, s.Reason, begins, says)
	}
}

func TestE2EEveryEndSaysWhatHappened(t *testing.T) {
	t.Parallel()
	for what, test := range map[string]struct {
		change       func(*policy.Policy)
		reports      []attest.Outcome
		ends         bus.State
		begins, says string
	}{
		"nobody answers": {
			func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 1 }, nil, bus.StateExpired,
			"the deadline of ", "0 of 3 operators have answered, 2 must agree; no answer from operator-1, operator-2, operator-3",
		},
		"machines break": {
			func(p *policy.Policy) { p.Suites[0].Retries = 1 },
			[]attest.Outcome{attest.InfraError, attest.FetchFailed},
			bus.StateExpired,
			"in this attempt too few operators can agree any more", "operator-1 could not build: the machine had a fault; operator-2 could not build: a download failed; no answer from operator-3; attempt 2 follows at ",
		},
		"it builds nowhere": {
			nil,
			[]attest.Outcome{attest.BuildFailed, attest.BuildFailed},
			bus.StateConflict,
			"at most 1 of 3 operators can agree, 2 needed", "operator-1, operator-2 failed to build; no answer from operator-3",
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			h := harness.Start(t, harness.Options{Change: test.change})
			request := h.Request(t, "1.0", nil)
			release := h.Submit(t, request)
			for i, outcome := range test.reports {
				v := h.Statement(t, release, h.Rebuilders[i], harness.Build(t, "1.0", ""), harness.Failed(outcome, harness.SourceDigest(t, request)))
				h.Publish(t, h.Rebuilders[i].Name(), bus.Vote{Envelope: v.Envelope})
			}
			wantReason(t, h.AwaitState(t, release, test.ends), test.begins, test.says)
		})
	}
}

func TestE2ETheReleaseIsSignedAfterItsSettleTimeThoughOneNeverAnswers(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Settle = 1 }})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	b := harness.Build(t, "1.0", "")
	for _, key := range h.Rebuilders[:2] {
		h.Publish(t, key.Name(), h.Statement(t, release, key, b))
	}
	h.AwaitState(t, release, bus.StateSigned)
	late := h.Statement(t, release, h.Rebuilders[2], b)
	h.Deliver(t, harness.Message(t, "rebuilder-3", late))
	if _, counted, got := h.Answers(t, "rebuilder-3", late.Envelope.Digest()); len(counted) != 0 || !slices.Equal(got, []attest.Digest{late.Envelope.Digest()}) {
		t.Errorf("a vote after the vote set closed: counted %v, late %v; want late", counted, got)
	}
}

func TestE2ETheSameBytesInTwoReleasesHaveOneSignature(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	b := harness.Build(t, "1.0", "")
	first := h.Submit(t, h.Request(t, "1.0", nil))
	second := h.Submit(t, h.Request(t, "1.0+rebuild", nil))
	h.VoteAll(t, first, b)
	h.VoteAll(t, second, b) // at once: which is logged first is not ours to say
	one, two := h.AwaitState(t, first, bus.StateSigned), h.AwaitState(t, second, bus.StateSigned)
	for i := range one.Artifacts {
		if !bytes.Equal(one.Artifacts[i].Signatures[0].Signature, two.Artifacts[i].Signatures[0].Signature) {
			t.Errorf("%s has two signatures", one.Artifacts[i].Name)
		}
	}
	if made := h.Device.Made.Load(); made != int64(len(b.Files)) {
		t.Errorf("the device made %d signatures of %d artifacts", made, len(b.Files))
	}
	for _, release := range []attest.Digest{first, second} {
		reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Evidence: true})
		testkit.Check(t, err)
		h.Verify(t, reply.Evidence, b)
	}
	later := second
	if *one.LogIndex > *two.LogIndex {
		later = first
	}
	for _, release := range []attest.Digest{first, second} {
		notBlind := strings.Contains(h.Page(t, "/releases/"+release.String()), "Not blind.")
		if notBlind != (release == later) {
			t.Errorf("the page says that the votes were not blind: %t; its release is the later one: %t", notBlind, release == later)
		}
	}
}

func TestE2ENothingShownBeforeTheDecisionHoldsADigestOfTheArtifacts(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	var mu sync.Mutex
	var shown [][]byte
	show := func(v any) {
		data, err := json.Marshal(v)
		if err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		shown = append(shown, data)
	}
	testkit.Background(t, func(ctx context.Context) error { return h.PublisherConn.Events(ctx, func(e bus.Event) { show(e) }) })
	h.StopSigner() // so that the release stays between quorum and decision
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, b)
	h.Await(t, release, "waiting for the signer", func(s *bus.ReleaseStatus) bool {
		show(s)
		return strings.Contains(s.Reason, "the signer has not decided")
	})
	view, err := h.Reader.View(t.Context(), release)
	testkit.Check(t, err)
	show(view)
	sets, err := h.Reader.Sets(t.Context(), release)
	testkit.Check(t, err)
	if len(sets) > 0 {
		t.Errorf("%d artifact lists are shown", len(sets))
	}
	if _, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Artifact: b.Artifacts[0].SHA256}); bus.KindOf(err) != bus.KindNotFound {
		t.Errorf("looking for an undecided artifact: %v, want not found", err)
	}
	set, err := b.Artifacts.SetDigest()
	testkit.Check(t, err)
	secrets := [][]byte{set[:], b.Artifacts[0].SHA256[:], b.Artifacts[1].SHA512[:]}
	mu.Lock()
	for _, s := range secrets {
		for _, text := range shown {
			// A shortened digest would be enough to recognise it.
			if bytes.Contains(text, []byte(hex.EncodeToString(s)[:12])) {
				t.Errorf("shown before the decision: %s", text)
			}
		}
	}
	mu.Unlock()
	h.StartSigner(t)
	s := h.AwaitState(t, release, bus.StateSigned)
	if s.Votes[0].Set != set {
		t.Error("the decided set is not shown after the decision")
	}
}

func TestE2EARequestThatThePolicyDoesNotAdmitIsDenied(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Publishers[0].Sources = []string{"only-this"} }})
	_, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), h.Request(t, "1.0", nil))
	if bus.KindOf(err) != bus.KindDenied || !strings.Contains(err.Error(), evidencetest.Source) {
		t.Errorf("got %v, want denied, and the source's name", err)
	}
}

func TestE2EDissentHoldsAReleaseUntilItsDeadlineAndNothingIsSigned(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 4, Threshold: 3, Change: func(p *policy.Policy) {
		p.Suites[0].Retries = 0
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
	s := h.AwaitState(t, release, bus.StateHeld)
	if !strings.Contains(s.Reason, "more operators differ than the suite allows") {
		t.Errorf("reason %q does not tell of the dissent", s.Reason)
	}
	h.PassDeadline(t, release)
	s = h.AwaitState(t, release, bus.StateExpired)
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
	if second.State != bus.StateExpired || second.Attempt != 2 || second.Newest != second.Release {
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
	s := h.AwaitState(t, release, bus.StateSigned)
	if len(s.Artifacts) != len(names) || h.Device.Made.Load() != int64(len(names)) {
		t.Fatalf("%d artifacts, %d signatures made; want %d", len(s.Artifacts), h.Device.Made.Load(), len(names))
	}
	last := s.Artifacts[len(names)-1]
	if _, err := openpgp.Verify(h.Certificate, last.Signatures[0].Signature, bytes.NewReader(b.Files[len(names)-1])); err != nil {
		t.Error(err)
	}
}

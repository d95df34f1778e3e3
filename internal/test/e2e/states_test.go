package e2e_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestThePublisherMayHaveAsManyReleasesOpenAsItsQuota(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{change: func(p *policy.Policy) { p.Publishers[0].Quota = 1 }})
	first := h.request(t, "1.0", nil)
	release := h.submit(t, first)
	second := h.request(t, "2.0", nil)
	_, err := h.publisher.Submit(t.Context(), h.Publisher.Name(), second)
	if bus.KindOf(err) != bus.KindDenied || !strings.Contains(err.Error(), "quota") {
		t.Fatalf("beyond the quota: %v, want denied", err)
	}
	if again := h.submit(t, first); again != release {
		t.Error("repeating a request counts against the quota")
	}
	h.voteAll(t, release, build(t, "1.0", ""))
	h.awaitState(t, release, coordinator.Signed)
	h.submit(t, second)
}

// wantReason fails the test unless a release's reason begins and goes on as given.
func wantReason(t *testing.T, s *bus.ReleaseStatus, begins, says string) {
	t.Helper()
	if !strings.HasPrefix(s.Reason, begins) || !strings.Contains(s.Reason, says) {
		t.Errorf("%s: reason %q does not begin with %q and say %q", s.State, s.Reason, begins, says)
	}
}

func TestEveryEndSaysWhatHappened(t *testing.T) {
	t.Parallel()
	for what, test := range map[string]struct {
		change       func(*policy.Policy)
		reports      []attest.Outcome
		ends         coordinator.State
		begins, says string
	}{
		"nobody answers": {
			func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 1 }, nil, coordinator.Expired,
			"the deadline of ", "0 of 3 operators have answered, 2 must agree; no answer from operator-1, operator-2, operator-3",
		},
		"machines break": {
			func(p *policy.Policy) { p.Suites[0].Retries = 1 },
			[]attest.Outcome{attest.InfraError, attest.FetchFailed},
			coordinator.Expired,
			"in this attempt too few operators can agree any more", "operator-1 could not build: the machine had a fault; operator-2 could not build: a download failed; no answer from operator-3; attempt 2 follows at ",
		},
		"it builds nowhere": {
			nil,
			[]attest.Outcome{attest.BuildFailed, attest.BuildFailed},
			coordinator.Conflict,
			"at most 1 of 3 operators can agree, 2 needed", "operator-1, operator-2 failed to build; no answer from operator-3",
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			h := newHouse(t, houseOptions{change: test.change})
			request := h.request(t, "1.0", nil)
			release := h.submit(t, request)
			for i, outcome := range test.reports {
				v := h.statement(t, release, h.Rebuilders[i], build(t, "1.0", ""), failed(outcome, source(t, request)))
				h.publish(t, h.Rebuilders[i].Name(), bus.Vote{Envelope: v.Envelope})
			}
			wantReason(t, h.awaitState(t, release, test.ends), test.begins, test.says)
		})
	}
}

func TestTheReleaseIsSignedAfterItsSettleTimeThoughOneNeverAnswers(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{change: func(p *policy.Policy) { p.Suites[0].Settle = 1 }})
	release := h.submit(t, h.request(t, "1.0", nil))
	b := build(t, "1.0", "")
	for _, key := range h.Rebuilders[:2] {
		h.publish(t, key.Name(), h.statement(t, release, key, b))
	}
	h.awaitState(t, release, coordinator.Signed)
	late := h.statement(t, release, h.Rebuilders[2], b)
	h.deliver(t, message(t, "rebuilder-3", late))
	if _, counted, got := h.answers(t, "rebuilder-3", late.Envelope.Digest()); len(counted) != 0 || !slices.Equal(got, []attest.Digest{late.Envelope.Digest()}) {
		t.Errorf("a vote after the vote set closed: counted %v, late %v; want late", counted, got)
	}
}

func TestTheSameBytesInTwoReleasesHaveOneSignature(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	b := build(t, "1.0", "")
	first := h.submit(t, h.request(t, "1.0", nil))
	second := h.submit(t, h.request(t, "1.0+rebuild", nil))
	h.voteAll(t, first, b)
	h.voteAll(t, second, b) // at once: which is logged first is not ours to say
	one, two := h.awaitState(t, first, coordinator.Signed), h.awaitState(t, second, coordinator.Signed)
	for i := range one.Artifacts {
		if !bytes.Equal(one.Artifacts[i].Signatures[0].Signature, two.Artifacts[i].Signatures[0].Signature) {
			t.Errorf("%s has two signatures", one.Artifacts[i].Name)
		}
	}
	if made := h.device.made.Load(); made != int64(len(b.files)) {
		t.Errorf("the device made %d signatures of %d artifacts", made, len(b.files))
	}
	for _, release := range []attest.Digest{first, second} {
		reply, err := h.publisher.Status(t.Context(), bus.StatusRequest{Release: release, Evidence: true})
		if err != nil {
			t.Fatal(err)
		}
		h.verify(t, reply.Evidence, b)
	}
}

// verify checks a bundle offline, as anybody may, and the signatures of its files.
func (h *house) verify(t *testing.T, data []byte, b built) {
	t.Helper()
	bundle, err := evidence.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	report, err := evidence.Verify(bundle, evidence.Trust{Policy: h.pinned})
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range b.artifacts {
		if err := report.Covers(a); err != nil {
			t.Error(err)
		}
	}
}

func TestNothingShownBeforeTheDecisionHoldsADigestOfTheArtifacts(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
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
	background(t, func(ctx context.Context) error { return h.publisher.Events(ctx, func(e bus.Event) { show(e) }) })
	h.stopSigner() // so that the release stays between quorum and decision
	b := build(t, "1.0", "")
	release := h.submit(t, h.request(t, "1.0", nil))
	h.voteAll(t, release, b)
	h.await(t, release, "waiting for the signer", func(s *bus.ReleaseStatus) bool {
		show(s)
		return strings.Contains(s.Reason, "the signer has not decided")
	})
	view, err := h.reader.View(t.Context(), release)
	if err != nil {
		t.Fatal(err)
	}
	show(view)
	sets, err := h.reader.Sets(t.Context(), release)
	if err != nil {
		t.Fatal(err)
	}
	if len(sets) > 0 {
		t.Errorf("%d artifact lists are shown", len(sets))
	}
	if _, err := h.publisher.Status(t.Context(), bus.StatusRequest{Artifact: b.artifacts[0].SHA256}); bus.KindOf(err) != bus.KindNotFound {
		t.Errorf("looking for an undecided artifact: %v, want not found", err)
	}
	set, err := b.artifacts.SetDigest()
	if err != nil {
		t.Fatal(err)
	}
	secrets := [][]byte{set[:], b.artifacts[0].SHA256[:], b.artifacts[1].SHA512[:]}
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
	h.startSigner(t)
	s := h.awaitState(t, release, coordinator.Signed)
	if s.Votes[0].Set != set {
		t.Error("the decided set is not shown after the decision")
	}
}

func TestARequestThatThePolicyDoesNotAdmitIsDenied(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{change: func(p *policy.Policy) { p.Publishers[0].Sources = []string{"only-this"} }})
	_, err := h.publisher.Submit(t.Context(), h.Publisher.Name(), h.request(t, "1.0", nil))
	if bus.KindOf(err) != bus.KindDenied || !strings.Contains(err.Error(), evidencetest.Source) {
		t.Errorf("got %v, want denied, and the source's name", err)
	}
}

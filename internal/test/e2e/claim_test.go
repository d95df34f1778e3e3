package e2e_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// claiming returns a request for a release that must have some files, and may have others.
// Publishers who request it again need not bring the claim again.
func (h *house) claiming(t *testing.T, version string, files attest.Artifacts) (first, again bus.SubmitRequest) {
	t.Helper()
	first = h.request(t, version, nil)
	r, err := attest.ParseRequest(first.Request.Payload)
	if err != nil {
		t.Fatal(err)
	}
	first.Claim = evidencetest.PartialClaim(t, files)
	r.Claim = first.Claim.Digest()
	if first.Request, err = r.Seal(h.Publisher); err != nil {
		t.Fatal(err)
	}
	r.Inputs = attest.SHA256([]byte("again"))
	if again.Request, err = r.Seal(h.Publisher); err != nil {
		t.Fatal(err)
	}
	return first, again
}

func TestAReleaseWithMoreThanTheClaimedFilesIsSigned(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{witnesses: 3})
	b := build(t, "1.0", "")
	q, _ := h.claiming(t, "1.0", b.artifacts[1:])
	release := h.submit(t, q)
	h.voteAll(t, release, b)
	h.awaitState(t, release, coordinator.Signed)
	bundle := h.evidenceOf(t, release)
	if diff := cmp.Diff(q.Claim, bundle.Claim); diff != "" {
		t.Errorf("claim in the evidence (-made +shown):\n%s", diff)
	}
	data, err := bundle.Encode()
	if err != nil {
		t.Fatal(err)
	}
	h.verify(t, data, b)

	// Signers of released versions know no files in a claim.
	all := build(t, "1.1", "")
	q, _ = h.claiming(t, "1.1", all.artifacts)
	release = h.submit(t, q)
	h.voteAll(t, release, all)
	h.awaitState(t, release, coordinator.Signed)
	if sent := h.tap.signs.Load().Claim; sent == nil || sent.Files != nil {
		t.Errorf("all files are claimed, and the signer got the claim %+v", sent)
	}
}

func TestAnotherClaimedFileIsAConflictThatNamesIt(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{})
	claimed, other := build(t, "1.0", ""), build(t, "1.0", "another")
	q, again := h.claiming(t, "1.0", claimed.artifacts[1:])
	first := h.submit(t, q)
	h.voteAll(t, first, other)
	status := h.awaitState(t, first, coordinator.Conflict)
	for who, says := range map[string]string{"the page": h.shown(t, first).Reason, "the coordinator": status.Reason} {
		if !strings.Contains(says, "differ from the claim in hello_1.0_amd64.deb") {
			t.Errorf("%s says %q", who, says)
		}
	}

	// What nobody claimed may differ from the publisher's own build.
	second := h.submit(t, again)
	mixed := built{
		files:     [][]byte{other.files[0], claimed.files[1]},
		artifacts: attest.Artifacts{other.artifacts[0], claimed.artifacts[1]},
		states:    []attest.State{other.states[0], claimed.states[1]},
	}
	h.voteAll(t, second, mixed)
	h.awaitState(t, second, coordinator.Signed)
	// A vote that came after the quorum may be evaluated after the signature.
	h.eventually(t, "all votes agree on the page", func() bool {
		agreeing := 0
		for _, v := range h.shown(t, second).Votes {
			if v.View == policy.ViewAgrees {
				agreeing++
			}
		}
		return agreeing == len(h.Rebuilders)
	})
}

// evidenceOf waits for a release's evidence as everybody can get it.
func (h *house) evidenceOf(t *testing.T, release attest.Digest) *evidence.Bundle {
	t.Helper()
	var data []byte
	h.eventually(t, "the evidence is public", func() bool {
		var err error
		if data, err = h.reader.Evidence(t.Context(), release); err != nil && !errors.Is(err, coordinator.ErrNotFound) {
			t.Fatal(err)
		}
		return err == nil
	})
	b, err := evidence.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

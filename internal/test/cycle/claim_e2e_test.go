//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// claiming returns a request for a release that must have some files, and may have others.
// Publishers who request it again need not bring the claim again.
func claiming(t *testing.T, h *harness.Installation, version string, files attest.Artifacts) (first, again bus.SubmitRequest) {
	t.Helper()
	first = h.Request(t, version, nil)
	r, err := attest.ParseRequest(first.Request.Payload)
	testkit.Check(t, err)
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

func TestE2EAReleaseWithMoreThanTheClaimedFilesIsSigned(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	b := harness.Build(t, "1.0", "")
	q, _ := claiming(t, h, "1.0", b.Artifacts[1:])
	release := h.Submit(t, q)
	h.VoteAll(t, release, b)
	h.AwaitState(t, release, bus.StateSigned)
	bundle := h.EvidenceOf(t, release)
	if diff := cmp.Diff(q.Claim, bundle.Claim); diff != "" {
		t.Errorf("claim in the evidence (-made +shown):\n%s", diff)
	}
	data, err := bundle.Encode()
	testkit.Check(t, err)
	h.Verify(t, data, b)

	// Signers of released versions know no files in a claim.
	all := harness.Build(t, "1.1", "")
	q, _ = claiming(t, h, "1.1", all.Artifacts)
	release = h.Submit(t, q)
	h.VoteAll(t, release, all)
	h.AwaitState(t, release, bus.StateSigned)
	if sent := h.Tap.Signs.Load().Claim; sent == nil || sent.Files != nil {
		t.Errorf("all files are claimed, and the signer got the claim %+v", sent)
	}
}

func TestE2EAnotherClaimedFileIsAConflictThatNamesIt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	claimed, other := harness.Build(t, "1.0", ""), harness.Build(t, "1.0", "another")
	q, again := claiming(t, h, "1.0", claimed.Artifacts[1:])
	first := h.Submit(t, q)
	h.VoteAll(t, first, other)
	status := h.AwaitState(t, first, bus.StateConflict)
	for who, says := range map[string]string{"the page": shownRelease(t, h, first).Reason, "the coordinator": status.Reason} {
		if !strings.Contains(says, "differ from the claim in hello_1.0_amd64.deb") {
			t.Errorf("%s says %q", who, says)
		}
	}

	// What nobody claimed may differ from the publisher's own build.
	second := h.Submit(t, again)
	mixed := harness.Built{
		Files:     [][]byte{other.Files[0], claimed.Files[1]},
		Artifacts: attest.Artifacts{other.Artifacts[0], claimed.Artifacts[1]},
		States:    []attest.State{other.States[0], claimed.States[1]},
	}
	h.VoteAll(t, second, mixed)
	h.AwaitState(t, second, bus.StateSigned)
	// A vote that came after the quorum may be evaluated after the signature.
	testkit.Eventually(t, "all votes agree on the page", func() bool {
		agreeing := 0
		for _, v := range shownRelease(t, h, second).Votes {
			if v.View == policy.ViewAgrees {
				agreeing++
			}
		}
		return agreeing == len(h.Rebuilders)
	})
}

package coordinator

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAVoteWhoseKeyLapsedMayBeLeftOutBesideAClaimAboutSomeFiles(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Claimed: 1, Change: func(p *policy.Policy) {
		p.Rebuilders[2].ValidUntil = evidencetest.Opened + 1
	}}).Release(t, 1)
	d := r.Decided()
	if len(r.Votes) != 3 || len(d.Votes) != 2 {
		t.Fatalf("the decision lists %d of %d votes, want 2 of 3", len(d.Votes), len(r.Votes))
	}
	terms, err := attest.ParseOpening(r.Opening.Payload)
	testkit.Check(t, err)
	u := Undecided{
		Release: r.ID, RequestDigest: r.Request.Digest(), Suite: evidencetest.Suite, Terms: terms, Claim: r.Claim,
		Opening: r.Opening, Request: r.Request, Votes: r.Votes, Artifacts: r.Artifacts,
	}
	if err := checkNoVoteOmitted(u, r.World.Version, d); err != nil {
		t.Error(err)
	}
	d.Votes = d.Votes[1:]
	if err := checkNoVoteOmitted(u, r.World.Version, d); err == nil {
		t.Error("a vote that counts may be left out")
	}
}

func TestClaimedFilesCountForTheSizeOfAMessage(t *testing.T) {
	t.Parallel()
	some := evidencetest.New(t, evidencetest.Options{Claimed: 1}).Release(t, 1)
	all := evidencetest.New(t, evidencetest.Options{Claimed: 2}).Release(t, 1)
	size := func(r *evidencetest.Release) int {
		return encodedSize(Undecided{Opening: r.Opening, Request: r.Request, Claim: r.Claim, Artifacts: r.Artifacts})
	}
	if size(some) <= size(all) { // then no files are sent
		t.Errorf("%d bytes with claimed files, %d without", size(some), size(all))
	}
}

package evidence_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func FuzzVotesParseEncodeIsIdentityOrRefused(f *testing.F) {
	w := evidencetest.New(f, evidencetest.Options{Rebuilders: 2, Threshold: 2})
	v := evidence.Votes{MediaType: evidence.VotesMediaType, Opening: w.Envelope, Policies: []*attest.Envelope{w.Envelope}, Sets: []attest.Artifacts{}, Statements: []*attest.Envelope{w.Envelope}}
	data, err := v.Encode()
	testkit.Check(f, err)
	f.Add(data)
	f.Add([]byte(`{"mediaType":"application/vnd.reprosign.votes.v1+json"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		v, err := evidence.ParseVotes(data)
		if err != nil {
			return
		}
		again, err := v.Encode()
		if err != nil || !bytes.Equal(again, data) {
			t.Errorf("%q became %q, %v", data, again, err)
		}
		if _, err := v.Verify(evidence.Trust{Policy: w.Envelope}); err == nil && len(v.Statements) > 0 {
			t.Errorf("statements that nobody signed are accepted: %q", data)
		}
	})
}

func TestAllStatementsThatCoordinatorsKeepFitIntoTheFile(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{Rebuilders: 2, Threshold: 2})
	v := evidence.Votes{MediaType: evidence.VotesMediaType, Opening: w.Envelope, Policies: []*attest.Envelope{w.Envelope}, Sets: []attest.Artifacts{}}
	const most = 16 * policy.MaxRebuilders
	v.Statements = slices.Repeat([]*attest.Envelope{w.Envelope}, most)
	if _, err := v.Encode(); err != nil {
		t.Errorf("%d statements: %v", most, err)
	}
	v.Statements = append(v.Statements, w.Envelope)
	if _, err := v.Encode(); err == nil {
		t.Error("more statements than there can be are accepted")
	}
}

package evidence_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// everyIndexMember is a world whose policy says of indexes all that one can say.
func everyIndexMember(format policy.IndexFormat) evidencetest.Options {
	return evidencetest.Options{Index: format, Witnesses: 3, Change: func(p *policy.Policy) {
		testing := p.Suites[0]
		testing.Name, testing.Indexes, testing.Certificates = "testing", nil, []policy.Certificate{{Fingerprint: strings.Repeat("A", 40), Use: policy.UseArtifacts}}
		p.Suites = append(p.Suites, testing)
		s := &p.Suites[0]
		s.Indexes[0].Also = []string{"testing"}
		if format == policy.IndexApt {
			s.Indexes[0].Unchecked, s.Indexes[0].Validity = []string{`*/[^a-z\]]-?\*/Packages`}, 8*86400
		} else {
			s.Indexes[0].Architecture = "x86_64"
		}
		s.Indexes[0].PublishedAs, s.Indexes[0].Relations = "trixie", true
		s.Certificates[1].Shared = true
		other := s.Indexes[0]
		other.Name, other.Rule = "updates", attest.IndexAll
		other.KeepExempted = true
		other.ExemptNames = true
		s.Indexes = append(s.Indexes, other)
		s.Certificates = append(s.Certificates, s.Certificates[1])
		s.Certificates[2].Index = other.Name
	}}
}

func encodeIndex(t *testing.T, b *evidence.IndexBundle) []byte {
	t.Helper()
	data, err := attest.MarshalCanonical(b) // whatever is wrong with it
	testkit.Check(t, err)
	return data
}

// agreeOnChangedIndexEvidence compares verdicts on every stride-th change of the evidence of an index.
func agreeOnChangedIndexEvidence(t *testing.T, p *pythonVerifier, x *evidencetest.Index, stride int) {
	t.Helper()
	q := question{What: "evidence", Trust: encodeTrust(t, evidence.Trust{Policy: x.World.Envelope})}
	for _, changed := range mutations(t, encodeIndex(t, x.Bundle(t)), stride) {
		b, want := evidence.ParseIndex(changed)
		if want == nil {
			_, want = evidence.VerifyIndex(b, evidence.Trust{Policy: x.World.Envelope})
		}
		if errors.Is(want, openpgp.ErrBadSignature) { // a certificate's own signatures are left to gpg
			continue
		}
		q.Data = changed
		if got := p.ask(t, q); (want == nil) != (got == nil) {
			t.Errorf("%v, but independently %v:\n%s", want, got, changed)
		}
	}
}

func TestBothVerifiersCountPackagesWhoseRelationsWereNotCompared(t *testing.T) {
	t.Parallel()
	x := evidencetest.New(t, everyIndexMember(policy.IndexApt)).NewIndex()
	x.Decision.Counts.Uncompared = 12
	bundle, trust := x.Sign(t).Bundle(t), evidence.Trust{Policy: x.World.Envelope}
	report, err := evidence.VerifyIndex(bundle, trust)
	if err != nil || !report.Relations {
		t.Fatalf("got %+v, %v", report, err)
	}
	type verdict struct {
		Summary string
		Caveats []string
	}
	var independent verdict
	answer, err := startPython(t).verdict(t, question{What: "evidence", Data: encodeIndex(t, bundle), Trust: encodeTrust(t, trust), Name: "index", File: x.Content})
	testkit.Check(t, errors.Join(err, json.Unmarshal(answer, &independent)))
	for _, v := range []verdict{{report.Summary(), report.Caveats()}, independent} {
		if !strings.Contains(v.Summary, "412 of 1,893 packages reproduced (relations of 12 not compared);") ||
			!slices.Contains(v.Caveats, "packages reproduced without a vote on their relations, which the index may state differently: 12") {
			t.Errorf("got %+v", v)
		}
	}
}

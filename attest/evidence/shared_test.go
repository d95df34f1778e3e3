package evidence_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestBothVerifiersSayWhatASharedCertificateWeakens(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	const oneKey, shared = "one key for files and indexes", "shared certificate"
	// The first certificate of the suite signs its files, the second its index.
	oneFor := func(p *policy.Policy, from int) {
		c := p.Suites[0].Certificates
		c[1-from].Fingerprint, c[0].Shared, c[1].Shared = c[from].Fingerprint, true, true
	}
	for name, c := range map[string]struct {
		index  bool // the evidence is of the index, not of a file
		change func(*policy.Policy)
		want   []string
	}{
		"a file with its own key":        {false, func(*policy.Policy) {}, nil},
		"a file with the index's key":    {false, func(p *policy.Policy) { oneFor(p, 0) }, []string{oneKey}},
		"an index with the key of files": {true, func(p *policy.Policy) { oneFor(p, 1) }, []string{oneKey}},
		"a file with the key of two suites": {false, func(p *policy.Policy) {
			p.Suites[0].Certificates[0].Shared = true
			other := p.Suites[0]
			other.Name, other.Indexes, other.Certificates = "testing", nil, other.Certificates[:1]
			p.Suites = append(p.Suites, other)
		}, []string{shared}},
	} {
		w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Change: c.change})
		trust := evidence.Trust{Policy: w.Envelope}
		var own []string
		q := question{What: "evidence", Trust: encodeTrust(t, trust)}
		if c.index {
			b := w.NewIndex().Sign(t).Bundle(t)
			report, err := evidence.VerifyIndex(b, trust)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			own, q.Data = report.Caveats(), encodeIndex(t, b)
		} else {
			b := w.Release(t, 1).Bundle(t)
			report, err := evidence.Verify(b, trust)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			own, q.Data = report.Caveats(), encode(t, b)
		}
		var other struct{ Caveats []string }
		answer, err := p.verdict(t, q)
		if err == nil {
			err = json.Unmarshal(answer, &other)
		}
		if err != nil {
			t.Fatalf("%s, independently: %v", name, err)
		}
		for verifier, caveats := range map[string][]string{"Go": own, "Python": other.Caveats} {
			var got []string
			for _, caveat := range caveats {
				if about, _, _ := strings.Cut(caveat, ":"); about == oneKey || about == shared {
					got = append(got, about)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s in %s: got %q, want %q", name, verifier, got, c.want)
			}
		}
	}
}

func TestBothVerifiersRefuseAFileThatTheKeyOfAnIndexSigned(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
	r, ofIndex := w.Release(t, 1), evidencetest.Certify(t, evidencetest.IndexName)
	b, trust := r.Bundle(t), evidence.Trust{Policy: w.Envelope}
	b.Certificates = [][]byte{ofIndex.Binary()}
	for i, s := range r.Sign(t, evidencetest.IndexName, ofIndex) {
		b.Signatures[i].Certificate, b.Signatures[i].Signature = ofIndex.Fingerprint(), s
	}
	if _, err := evidence.Verify(b, trust); err == nil || !strings.Contains(err.Error(), "is for index") {
		t.Errorf("got %v", err)
	}
	if err := startPython(t).ask(t, question{What: "evidence", Data: encode(t, b), Trust: encodeTrust(t, trust)}); err == nil {
		t.Error("the independent verifier accepts")
	}
}

//go:build e2e

package evidence_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestE2EIndependentVerifierReachesTheSameVerdictsOnIndexes(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	for _, c := range evidencetest.IndexSpoils() {
		spoiled, trust := c.Make(t) // TestSpoiledEvidenceOfAnIndexIsRefusedWithTheReason says that VerifyIndex refuses it
		if err := p.ask(t, question{What: "evidence", Data: encodeIndex(t, spoiled), Trust: encodeTrust(t, trust)}); err == nil {
			t.Errorf("%s: the independent verifier accepts", c.Name)
		}
	}
	for _, o := range []evidencetest.Options{everyIndexMember(policy.IndexApt), everyIndexMember(policy.IndexPacman), {Index: policy.IndexApt}} {
		x, report := signedIndex(t, o)
		q := question{What: "evidence", Data: encodeIndex(t, x.Bundle(t)), Trust: encodeTrust(t, evidence.Trust{Policy: x.World.Envelope}), Name: "index", File: x.Content}
		answer, err := p.verdict(t, q)
		var verdict struct {
			Summary string
			Caveats []string
		}
		if err == nil {
			err = json.Unmarshal(answer, &verdict)
		}
		if want := report.Summary(); err != nil || verdict.Summary != want {
			t.Errorf("%s: independently %q, %v, want %q", o.Index, verdict.Summary, err, want)
		}
		if got, want := caveatNames(verdict.Caveats), caveatNames(report.Caveats()); !slices.Equal(got, want) {
			t.Errorf("%s: caveats %q, but independently %q", o.Index, want, got)
		}
		if o.Index == policy.IndexApt {
			later := *x
			later.Decision.Decided++
			for signature, lawful := range map[*evidencetest.Index]bool{x: true, later.Sign(t): false} {
				if q.File, err = openpgp.EncodeCleartext(x.Content, signature.Signatures[0].Signature); err != nil {
					t.Fatal(err)
				}
				if err := p.ask(t, q); (err == nil) != lawful {
					t.Errorf("InRelease, lawful %t: independently %v", lawful, err)
				}
			}
			q.File = append(q.File, '\n')
			if err := p.ask(t, q); err == nil {
				t.Error("the independent verifier accepts an InRelease with something behind it")
			}
		}
		q.File = append(x.Content[:len(x.Content):len(x.Content)], '\n')
		if err := p.ask(t, q); err == nil {
			t.Errorf("%s: the independent verifier accepts another index", o.Index)
		}
	}
}

// caveatNames returns the words before the colon of each caveat that both verifiers can have.
func caveatNames(caveats []string) (words []string) {
	for _, c := range caveats {
		if word, _, _ := strings.Cut(c, ":"); word != "not checked here" {
			words = append(words, word)
		}
	}
	return words
}

func TestE2EBothVerifiersAcceptKeptPackagesUnderRuleAllWithKeepExempted(t *testing.T) {
	t.Parallel()
	x := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Change: func(p *policy.Policy) {
		p.Suites[0].Indexes[0].Rule = attest.IndexAll
		p.Suites[0].Indexes[0].KeepExempted = true
	}}).NewIndex()
	x.Decision.Previous = attest.Digest{1}
	x.Decision.Counts = attest.Counts{Packages: 3, Covered: 1, Exempt: 1, Kept: 1}
	bundle := x.Sign(t).Bundle(t)
	trust := evidence.Trust{Policy: x.World.Envelope}
	if _, err := evidence.VerifyIndex(bundle, trust); err != nil {
		t.Error(err)
	}
	if err := startPython(t).ask(t, question{What: "evidence", Data: encodeIndex(t, bundle), Trust: encodeTrust(t, trust)}); err != nil {
		t.Errorf("the independent verifier: %v", err)
	}
}

package evidencefile_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const headerAt = evidencetest.RPMHeaderAt

func isShort(s evidence.Signature) bool { return evidence.IsShort(s.Signature) }

func TestReducedEvidenceVerifiesEveryFileAndHasNoShortSignature(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Derived: true})
	first := w.Release(t, 1)
	r := w.Release(t, 2)
	// Only the header names the earlier decision.
	r.Signatures[headerAt] = first.ShortSignature(t, headerAt)
	parts := r.Parts()
	parts.Earlier = []evidence.Logged{{Envelope: first.Decision, Proof: first.DecisionProof}}
	whole := testkit.Must(evidence.Build(parts))
	before := testkit.Must(whole.Encode())

	reduced := testkit.Must(evidence.Parse(testkit.Must(evidencefile.Reduce(whole).Encode())))
	if slices.ContainsFunc(reduced.Signatures, isShort) {
		t.Error("a short signature is left")
	}
	if len(reduced.Signatures) != len(whole.Signatures)-1 {
		t.Errorf("%d of %d signatures are left", len(reduced.Signatures), len(whole.Signatures))
	}
	report, err := evidence.Verify(reduced, evidence.Trust{Policy: w.Envelope})
	testkit.Check(t, err)
	for i, a := range r.Artifacts {
		if !attest.IsDerived(a.Name) {
			testkit.Must(report.CheckFile(a.Name, bytes.NewReader(r.Files[i])))
		}
	}
	if !bytes.Equal(before, testkit.Must(whole.Encode())) {
		t.Error("the whole bundle was changed")
	}
	if !evidencefile.ReducesTo(whole, reduced) {
		t.Error("the reduced bundle does not match the whole one")
	}
	if evidencefile.ReducesTo(testkit.Must(evidence.Build(first.Parts())), reduced) {
		t.Error("the reduced bundle matches another release")
	}
	if evidencefile.IsReduced(whole) {
		t.Error("the whole bundle counts as reduced")
	}
	if !evidencefile.IsReduced(reduced) {
		t.Error("the reduced bundle counts as whole")
	}
}

func TestReducedEvidenceKeepsAnEarlierDecisionThatAFileNames(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Derived: true})
	first := w.Release(t, 1)
	r := w.Release(t, 2)
	r.Signatures[0] = first.Signatures[0]
	r.Signatures[headerAt] = first.ShortSignature(t, headerAt)
	parts := r.Parts()
	parts.Earlier = []evidence.Logged{{Envelope: first.Decision, Proof: first.DecisionProof}}
	_, err := evidence.Verify(evidencefile.Reduce(testkit.Must(evidence.Build(parts))), evidence.Trust{Policy: w.Envelope})
	testkit.Check(t, err)
}

func TestReducedEvidenceLosesACertificateThatSignedOnlyAHeader(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Derived: true})
	r := w.Release(t, 1)
	r.Signatures[headerAt] = r.ShortSignature(t, headerAt)
	parts := r.Parts()
	parts.Signatures = slices.DeleteFunc(parts.Signatures, func(s evidence.Signature) bool { return s.Kind == attest.DetachedBinary && !isShort(s) })
	_, err := evidence.Verify(evidencefile.Reduce(testkit.Must(evidence.Build(parts))), evidence.Trust{Policy: w.Envelope})
	testkit.Check(t, err)
}

func TestEvidenceWithALongSignatureIsNotReduced(t *testing.T) {
	t.Parallel()
	whole := testkit.Must(evidence.Build(evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1).Parts()))
	if !bytes.Equal(testkit.Must(whole.Encode()), testkit.Must(evidencefile.Reduce(whole).Encode())) {
		t.Error("the bundle has changed")
	}
}

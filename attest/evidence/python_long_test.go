//go:build long

package evidence_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

// More changes, and of bundles of all kinds: without signatures, and with older
// policies behind it, both as the newest policy sees it and as the oldest does.
func TestLongIndependentVerifierAgreesOnChangedEvidence(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	r := evidencetest.New(t, evidencetest.Options{Witnesses: 3, Artifacts: 1}).Release(t, 1)
	own := evidence.Trust{Policy: r.World.Envelope}
	agreeOnChangedEvidence(t, p, "signed", r.Bundle(t), own, 4)
	agreeOnChangedEvidence(t, p, "unsigned", r.UnsignedBundle(t), own, 16)
	agreeOnChangedIndexEvidence(t, p, evidencetest.New(t, everyIndexMember(policy.IndexApt)).NewIndex().Sign(t), 4)
	found := 0
	for _, s := range evidencetest.Sounds() {
		switch s.Name {
		case "signer, origin and the log's key changed, the newest policy pinned", // the older ones are passed over
			"signatures made before signer, origin and the log's key changed, the newest policy pinned":
			found++
			bundle, trust, _, _ := s.Case(t)
			agreeOnChangedEvidence(t, p, s.Name, bundle, trust, 16)
		}
	}
	if found != 2 {
		t.Fatalf("%d bundles with older policies to change", found)
	}
}

// The package cryptography has ML-DSA since version 47, with an OpenSSL that has it.
func TestLongIndependentVerifierCountsWitnessesWithMLDSA44(t *testing.T) {
	t.Parallel()
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		out, err := verifyWithMLDSA44(t, python, "print('can:', bool(keys.mldsa44(bytes(1312))))")
		can := strings.Contains(out, "can: True\n")
		if (err == nil) != can || strings.Contains(out, "\nverified; no file was given\n") != can {
			t.Errorf("%s: %v:\n%s", python, err, out)
		}
	}
}

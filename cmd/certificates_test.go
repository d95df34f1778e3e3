package cmd_test

import (
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/signer"
)

// another returns a certificate of the signer beside the suite's first.
func another(t *testing.T) (signer.Certificate, *countingKey) {
	t.Helper()
	device := &countingKey{private: evidencetest.Ed25519("openpgp another")}
	c, err := openpgp.Certify(openpgp.NewCertificate{
		UserID: "another <another@example.org>", Created: (attest.At(time.Now()) - 3600).Time(), Lifetime: 1000 * time.Hour,
	}, device.private)
	if err != nil {
		t.Fatal(err)
	}
	return signer.Certificate{Certificate: c, Key: device}, device
}

// wantSignedBy wants evidence of the release that verifies every file under
// exactly these certificates.
func (h *house) wantSignedBy(t *testing.T, release attest.Digest, b built, certificates ...string) {
	t.Helper()
	h.awaitState(t, release, coordinator.Signed)
	bundle := h.evidenceOf(t, release)
	if _, err := evidence.Verify(bundle, evidence.Trust{Policy: h.Envelope}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range bundle.Signatures {
		if s.Artifact == b.artifacts[0].Name {
			got = append(got, s.Certificate)
		}
	}
	slices.Sort(certificates)
	if !slices.Equal(got, certificates) {
		t.Errorf("signed by %v, want %v", got, certificates)
	}
}

package signer_test

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key/keytest"
)

// holdSecureBoot gives the signer a certificate, and returns its key and a request for its signature.
func (b *bench) holdSecureBoot(t *testing.T, number int) (*evidencetest.SecureBootKey, bus.SignRequest) {
	t.Helper()
	certificate, key := evidencetest.SecureBoot(t, number)
	testkit.Check(t, b.signer.HoldSecureBoot(certificate, key))
	req := b.signRequest(t)
	req.Certificate = certificate.Fingerprint()
	return key, req
}

func TestEachCertificateSignsOnlyItsKindOfValueAndRepeatsItsBytes(t *testing.T) {
	b := newBench(t, evidencetest.Options{Derived: true, Witnesses: 2})
	r := b.release
	for _, when := range []string{"at first", "after a restart"} {
		_, req := b.holdSecureBoot(t, 0)
		wantSameBytes(t, when, [][]byte{r.Authenticode(t, 0).Signature}, b.signer.Sign(t.Context(), req).Signatures)
		filesAndHeader := [][]byte{r.Signatures[0], r.Signatures[2], r.Signatures[4], r.Signatures[evidencetest.RPMHeaderAt]}
		wantSameBytes(t, when, filesAndHeader, b.signer.Sign(t.Context(), b.signRequest(t)).Signatures)
		b.clock += 60
		b.restart(t)
	}
}

func TestACoordinatorGetsNoOtherSignatureOverADerivedValue(t *testing.T) {
	const at = evidencetest.AuthenticodeAt
	only := func(member int, openPGP bool) func(*testing.T, *bench, *bus.SignRequest) {
		return func(_ *testing.T, b *bench, req *bus.SignRequest) {
			req.Only = []string{req.Artifacts[member].Name}
			if openPGP {
				req.Certificate = b.Certificate.Fingerprint()
			}
		}
	}
	exchange := func(t *testing.T, req *bus.SignRequest) (a attest.Artifact) {
		var err error
		req.Artifacts, req.States = slices.Clone(req.Artifacts), slices.Clone(req.States)
		if a, req.States[at], err = attest.DeriveAuthenticode.Hash(strings.NewReader(strings.Repeat("x", 32)), req.Artifacts[at-1].Name); err != nil {
			t.Fatal(err)
		}
		return a
	}
	for name, test := range map[string]struct {
		change func(*testing.T, *bench, *bus.SignRequest)
		kind   bus.Kind
		reason string
	}{
		"X.509 over a file":        {only(0, false), bus.KindInvalid, "not signed by this certificate"},
		"X.509 over an rpm header": {only(evidencetest.RPMHeaderAt, false), bus.KindInvalid, "not signed by this certificate"},
		"OpenPGP over a digest":    {only(at, true), bus.KindInvalid, "not signed by this certificate"},
		"OpenPGP over relations":   {only(evidencetest.RelationsAt, true), bus.KindInvalid, "not signed by this certificate"},
		"the state of another digest": {func(t *testing.T, _ *bench, req *bus.SignRequest) {
			exchange(t, req)
		}, bus.KindDenied, "state does not match"},
		"another digest with its state": {func(t *testing.T, _ *bench, req *bus.SignRequest) {
			other := exchange(t, req)
			req.Artifacts[at] = other
		}, bus.KindDenied, "another artifact set"},
		"a certificate that the policy lacks": {func(t *testing.T, b *bench, req *bus.SignRequest) {
			_, *req = b.holdSecureBoot(t, 1)
		}, bus.KindDenied, "not in the policy"},
		"a certificate that was removed since": {func(t *testing.T, b *bench, _ *bus.SignRequest) {
			b.publishNextPolicy(t, func(p *policy.Policy) { p.Suites = slices.Clone(p.Suites); p.Suites[0].SecureBoot = nil })
		}, bus.KindDenied, "policy 2"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, evidencetest.Options{Derived: true})
			key, req := b.holdSecureBoot(t, 0)
			test.change(t, b, &req)
			wantRefusal(t, b.signer.Sign(t.Context(), req).Error, test.kind, test.reason)
			if n := key.Asked.Load() + b.device.signCalls.Load(); n != 0 {
				t.Errorf("the device was asked %d times", n)
			}
		})
	}
}

// sha512Key is an RSA key for OpenPGP.
type sha512Key struct{ *rsa.PrivateKey }

func (k sha512Key) Sign(_ context.Context, digest []byte) ([]byte, error) {
	return k.PrivateKey.Sign(nil, digest, crypto.SHA512)
}

func TestAKeyForSecureBootServesNoOtherCertificate(t *testing.T) {
	block, _ := pem.Decode(keytest.RSA4096PEM)
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	private, ok := parsed.(*rsa.PrivateKey)
	if !ok {
		t.Fatal(err)
	}
	pgp, err := openpgp.Certify(openpgp.NewCertificate{UserID: "a <a@example.org>", Created: evidencetest.Issued.Time(), Lifetime: time.Hour}, private)
	testkit.Check(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, private.Public(), private)
	testkit.Check(t, err)
	certificate, err := authenticode.ParseCertificate(der)
	testkit.Check(t, err)
	holds := []func(*signer.Signer) error{
		func(s *signer.Signer) error {
			return s.Hold(signer.Certificate{Certificate: pgp, Key: sha512Key{private}})
		},
		func(s *signer.Signer) error {
			return s.HoldSecureBoot(certificate, &evidencetest.SecureBootKey{PrivateKey: private})
		},
	}
	for first := range holds {
		s := newBench(t, evidencetest.Options{}).signer
		testkit.Check(t, holds[first](s))
		if err := holds[1-first](s); err == nil || !strings.Contains(err.Error(), "signs nothing else") {
			t.Errorf("got %v", err)
		}
	}
	_, other := evidencetest.SecureBoot(t, 0)
	if err := newBench(t, evidencetest.Options{}).signer.HoldSecureBoot(certificate, other); err == nil {
		t.Error("a certificate is held with another key")
	}
}

package authenticode_test

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"math/big"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

var digest = attest.SHA256([]byte("program"))

func sign(tb testing.TB, description string) []byte {
	tb.Helper()
	certificate, key := evidencetest.SecureBoot(tb, 0)
	der, err := authenticode.Sign(certificate, key, digest, description)
	if err != nil {
		tb.Fatal(err)
	}
	return der
}

// Stored evidence verifies only as long as the form stays the same.
func TestASignatureAlwaysHasTheSameBytes(t *testing.T) {
	t.Parallel()
	const want = "ceeb576dfc79d21326d3014819d19a8acd32ccde7567cdb8530e6b4c5cedbc49"
	if got := attest.SHA256(sign(t, "log.example.org "+digest.String())).String(); got != want {
		t.Errorf("got SHA-256 %s, want %s", got, want)
	}
}

func TestOpenReturnsWhatWasSigned(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 20, authenticode.MaxDescription} { // each gives the attributes another order
		description := strings.Repeat("x", n)
		s, err := authenticode.Open(sign(t, description))
		if err != nil || s.Digest != digest || s.Description != description || s.Certificate.Subject() != "CN=Secure Boot test key 0" {
			t.Errorf("got %+v, %v", s, err)
		}
	}
}

func TestNoByteOfASignatureCanBeChangedOrAdded(t *testing.T) {
	t.Parallel()
	certificate, _ := evidencetest.SecureBoot(t, 0)
	der := sign(t, "decision")
	for i := range der {
		changed := bytes.Clone(der)
		changed[i] ^= 1
		if s, err := authenticode.Open(changed); err == nil && s.Certificate.Fingerprint() == certificate.Fingerprint() {
			t.Errorf("byte %d can be changed", i)
		}
	}
	if _, err := authenticode.Open(append(der, 0)); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("one more byte: got %v", err)
	}
}

func TestTheAnswerOfAnotherKeyIsNotReturned(t *testing.T) {
	t.Parallel()
	certificate, _ := evidencetest.SecureBoot(t, 0)
	_, other := evidencetest.SecureBoot(t, 1)
	if _, err := authenticode.Sign(certificate, other, digest, "decision"); !errors.Is(err, authenticode.ErrBadSignature) {
		t.Errorf("got %v", err)
	}
}

func TestCertificatesThatFirmwareCannotUseAreRefusedWithTheCause(t *testing.T) {
	t.Parallel()
	issuer := evidencetest.Ed25519("issuer")
	certify := func(public any) []byte {
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, issuer)
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	ofBits := func(n uint) []byte { return certify(&rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), n-1), E: 65537}) }
	for want, der := range map[string][]byte{
		"no RSA key":   certify(issuer.Public()),
		"1024 bits":    ofBits(1024),
		"8192 bits":    ofBits(8192),
		"not one":      append(ofBits(2048), ofBits(2048)...),
		"at most 4096": make([]byte, authenticode.MaxCertificate+1),
	} {
		if _, err := authenticode.ParseCertificate(der); !errors.Is(err, attest.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzOnlyWhatSignWritesIsOpened(f *testing.F) {
	_, key := evidencetest.SecureBoot(f, 0)
	f.Add(sign(f, "decision"))
	f.Fuzz(func(t *testing.T, der []byte) {
		s, err := authenticode.Open(der)
		if err != nil {
			return
		}
		if again, err := authenticode.Sign(s.Certificate, key, s.Digest, s.Description); err != nil || !bytes.Equal(again, der) {
			t.Errorf("opened another spelling: %v", err)
		}
	})
}

package evidencetest

import (
	"context"
	"crypto"
	"crypto/rsa"
	"embed"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"math/big"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest/authenticode"
)

//go:embed testdata/secure-boot-*.pem
var secureBootFiles embed.FS

// SecureBoot returns one of two fixed X.509 certificates, number 0 or 1, with its RSA-2048 key.
func SecureBoot(tb testing.TB, number int) (*authenticode.Certificate, *SecureBootKey) {
	tb.Helper()
	data, err := secureBootFiles.ReadFile(fmt.Sprintf("testdata/secure-boot-%d.pem", number))
	if err != nil {
		tb.Fatal(err)
	}
	certificatePEM, rest := pem.Decode(data)
	keyPEM, _ := pem.Decode(rest)
	certificate, err := authenticode.ParseCertificate(certificatePEM.Bytes)
	if err != nil {
		tb.Fatal(err)
	}
	// Parse the PKCS #1 key by hand. Packages under attest must not import crypto/x509,
	// because it depends on net.
	var pkcs1 struct{ Version, N, E, D, P, Q *big.Int }
	if _, err := asn1.Unmarshal(keyPEM.Bytes, &pkcs1); err != nil {
		tb.Fatal(err)
	}
	key := &rsa.PrivateKey{PublicKey: *certificate.PublicKey(), D: pkcs1.D, Primes: []*big.Int{pkcs1.P, pkcs1.Q}}
	return certificate, &SecureBootKey{PrivateKey: key}
}

// SecureBootKey is a private key of [SecureBoot], with the method that a signing device
// offers.
type SecureBootKey struct {
	*rsa.PrivateKey

	Asked atomic.Int64 // number of calls of SignSHA256
}

// SignSHA256 signs a SHA-256 digest with RSA PKCS #1 v1.5.
func (k *SecureBootKey) SignSHA256(_ context.Context, digest []byte) ([]byte, error) {
	k.Asked.Add(1)
	return k.Sign(nil, digest, crypto.SHA256)
}

package evidencetest

import (
	"crypto/rsa"
	"embed"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"math/big"
	"testing"

	"github.com/reprosign/reprosign/attest/authenticode"
)

//go:embed testdata/secure-boot-*.pem
var secureBootFiles embed.FS

// SecureBoot returns one of two fixed X.509 certificates, number 0 or 1, with its RSA-2048 key.
func SecureBoot(tb testing.TB, number int) (*authenticode.Certificate, *rsa.PrivateKey) {
	tb.Helper()
	data, err := secureBootFiles.ReadFile(fmt.Sprintf("testdata/secure-boot-%d.pem", number))
	if err != nil {
		tb.Fatal(err)
	}
	public, rest := pem.Decode(data)
	private, _ := pem.Decode(rest)
	certificate, err := authenticode.ParseCertificate(public.Bytes)
	if err != nil {
		tb.Fatal(err)
	}
	var pkcs1 struct{ Version, N, E, D, P, Q *big.Int } // crypto/x509 may not be imported here
	if _, err := asn1.Unmarshal(private.Bytes, &pkcs1); err != nil {
		tb.Fatal(err)
	}
	return certificate, &rsa.PrivateKey{PublicKey: *certificate.PublicKey(), D: pkcs1.D, Primes: []*big.Int{pkcs1.P, pkcs1.Q}}
}

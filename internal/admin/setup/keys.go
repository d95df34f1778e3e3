package setup

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
)

// newKey returns a [File].Make function that generates a private key for alg, in PEM.
func newKey(alg attest.Algorithm) func(context.Context) ([]byte, error) {
	return func(context.Context) ([]byte, error) {
		key, err := config.GenerateKey(alg)
		if err != nil {
			return nil, err
		}
		return encodeKey(key)
	}
}

// encodeKey returns key in PKCS #8 PEM, the form that [config.LoadKey] reads.
func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// newSeed generates a NATS seed, the private key with which a party connects to the bus.
func newSeed(context.Context) ([]byte, error) {
	seed, _, err := bus.GenerateNKey()
	return append(seed, '\n'), err
}

// newPassphrase generates a random passphrase, to be stored in a file.
func newPassphrase(context.Context) ([]byte, error) { return []byte(rand.Text() + "\n"), nil }

// publicSeed returns the public key of the NATS seed in the file at path.
func publicSeed(path string) (string, error) {
	seed, err := bus.LoadSeed(path)
	return seed.Public(), err
}

// busCertificateLifetime is how long the bus's certificate is valid. Clients pin this exact
// certificate, so a short lifetime would protect nothing.
const busCertificateLifetime = 20 * 365 * 24 * time.Hour

const (
	certificateBlock = "CERTIFICATE"
	busSubject       = "message bus of reprosign"
)

// NewBusKey generates a TLS key for the message bus and a self-signed certificate for
// address, and returns both in PEM. Clients get the certificate when they join, so no CA is
// needed.
func NewBusKey(address string) ([]byte, error) {
	key, err := config.GenerateKey(attest.ECDSAP256)
	if err != nil {
		return nil, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("creating the TLS certificate of the bus: %w", err)
	}
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: busSubject},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(busCertificateLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		// For a host name, local processes connect through the loopback address.
		IPAddresses: []net.IP{net.ParseIP(localHost(address))},
	}
	if isHostName(address) {
		template.DNSNames = []string{address}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("creating the TLS certificate of the bus: %w", err)
	}
	text, err := encodeKey(key)
	return append(text, pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: der})...), err
}

// BusCertificate returns the first certificate, in PEM, from data, which is the output of
// [NewBusKey].
func BusCertificate(data []byte) ([]byte, error) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == certificateBlock {
			return pem.EncodeToMemory(block), nil
		}
	}
	return nil, errors.New("the file with the TLS key of the bus contains no certificate")
}

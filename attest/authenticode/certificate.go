package authenticode

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
)

// Limits of certificates.
const (
	// MaxCertificate is the maximum size of a certificate in DER, in bytes.
	MaxCertificate = 4 << 10
	// MinRSABits is the minimum key size, and the only size that all firmware accepts.
	MinRSABits = 2048
	// MaxRSABits is the maximum key size.
	MaxRSABits = 4096
)

// Certificate is an X.509 certificate of an RSA key. A policy pins it by the digest of its
// bytes, so this package does not check its signature, dates or extensions, and leaves them
// to the firmware.
type Certificate struct {
	der             []byte
	issuerAndSerial []byte // in DER; a signature names the certificate by these two values
	subject         string
	key             *rsa.PublicKey
}

// certificateStart holds the leading fields of an RFC 5280 Certificate, up to and including
// the public key.
type certificateStart struct {
	ToBeSigned struct {
		Version                             int `asn1:"optional,explicit,default:0,tag:0"`
		Serial, Algorithm, Issuer, Validity asn1.RawValue
		Subject                             pkix.RDNSequence
		Key                                 struct {
			Algorithm asn1.RawValue
			Bits      asn1.BitString
		}
	}
}

// ParseCertificate reads a certificate in DER. The error wraps attest.ErrMalformed.
func ParseCertificate(der []byte) (*Certificate, error) {
	if len(der) > MaxCertificate {
		return nil, malformed("X.509 certificate of %d bytes, at most %d allowed", len(der), MaxCertificate)
	}
	var start certificateStart
	if !unmarshalWhole(der, &start) {
		return nil, malformed("not one X.509 certificate in DER")
	}
	c := start.ToBeSigned
	if !bytes.Equal(c.Key.Algorithm.FullBytes, algorithmRSA) {
		return nil, malformed("the X.509 certificate has no RSA key, which Secure Boot requires")
	}
	key := new(rsa.PublicKey)
	decoded := unmarshalWhole(c.Key.Bits.RightAlign(), key)
	if !decoded || key.N.Sign() < 0 {
		return nil, malformed("the RSA key of the X.509 certificate is damaged")
	}
	if bits := key.N.BitLen(); bits < MinRSABits || bits > MaxRSABits {
		return nil, malformed("the X.509 certificate has an RSA key of %d bits, %d to %d allowed", bits, MinRSABits, MaxRSABits)
	}
	return &Certificate{der: bytes.Clone(der), issuerAndSerial: sequence(c.Issuer.FullBytes, c.Serial.FullBytes), subject: c.Subject.String(), key: key}, nil
}

// unmarshalWhole decodes der into value, and reports whether der is exactly one valid element.
func unmarshalWhole(der []byte, value any) bool {
	rest, err := asn1.Unmarshal(der, value)
	return err == nil && len(rest) == 0
}

// DER returns a copy of the certificate's bytes.
func (c *Certificate) DER() []byte { return bytes.Clone(c.der) }

// Fingerprint returns the SHA-256 of [Certificate.DER] in 64 upper-case hexadecimal digits.
func (c *Certificate) Fingerprint() string { return fmt.Sprintf("%X", sha256.Sum256(c.der)) }

// PublicKey returns the certificate's key. The caller must not change it.
func (c *Certificate) PublicKey() *rsa.PublicKey { return c.key }

// Subject returns the subject's name in the form of RFC 2253, such as "CN=Example". It may
// contain control characters.
func (c *Certificate) Subject() string { return c.subject }

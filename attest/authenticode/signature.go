package authenticode

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/reprosign/reprosign/attest"
)

// Limits of signatures, in bytes.
const (
	MaxDescription = 512
	MaxSignature   = 16 << 10
)

// ErrBadSignature is returned if a signature was not made by the key of its certificate.
var ErrBadSignature = errors.New("the Authenticode signature is not valid for its certificate")

// Signature is the content of an Authenticode signature.
type Signature struct {
	Certificate *Certificate
	Digest      attest.Digest // the Authenticode digest of the program
	Description string        // printable ASCII, which tools show as the program's name
}

// Sign returns the signature over an Authenticode digest, in DER. It calls key.Sign once,
// with [crypto.SHA256], and verifies the result against c.
func Sign(c *Certificate, key crypto.Signer, digest attest.Digest, description string) ([]byte, error) {
	if err := checkDescription(description); err != nil {
		return nil, err
	}
	s := Signature{c, digest, description}
	value, err := key.Sign(nil, s.signedDigest(), crypto.SHA256)
	if err != nil {
		return nil, fmt.Errorf("making an Authenticode signature: %w", err)
	}
	if err := s.verify(value); err != nil {
		return nil, err
	}
	return s.encode(value), nil
}

// Open parses a signature that [Sign] wrote, and verifies it with the embedded certificate.
// The caller must check that the returned certificate and digest are the expected ones.
// Errors wrap [attest.ErrMalformed] or [ErrBadSignature].
func Open(der []byte) (*Signature, error) {
	if len(der) > MaxSignature {
		return nil, malformed("PKCS #7 signature of %d bytes, at most %d allowed", len(der), MaxSignature)
	}
	// Extract the variable parts from their fixed positions, which follow the nesting in
	// [Signature.encode]. Re-encoding them and comparing the result with der then checks
	// everything else.
	signedData := member(der, 1, 0)
	indirectData := member(signedData, 2, 1, 0)
	certificate := member(signedData, 3, 0)
	signerInfo := member(signedData, 4, 0)
	// Member 5 of signerInfo is the RSA signature value, and member 3 holds the
	// authenticated attributes.
	value := contentOf(member(signerInfo, 5))
	s := &Signature{Description: descriptionIn(member(signerInfo, 3))}
	copy(s.Digest[:], contentOf(member(indirectData, 1, 1)))
	var err error
	s.Certificate, err = ParseCertificate(certificate)
	if err != nil {
		return nil, fmt.Errorf("PKCS #7 signature: %w", err)
	}
	if checkDescription(s.Description) != nil || !bytes.Equal(s.encode(value), der) {
		return nil, malformed("the PKCS #7 signature is not in the form that reprosign writes")
	}
	if err := s.verify(value); err != nil {
		return nil, err
	}
	return s, nil
}

func checkDescription(text string) error {
	if text == "" || len(text) > MaxDescription || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return malformed("the description of a signature must have 1 to %d printable ASCII characters", MaxDescription)
	}
	return nil
}

// descriptionIn returns the description in the authenticated attributes, or "". It searches all
// three attributes, because DER sorts them by their length, which depends on the description.
func descriptionIn(attributes []byte) string {
	for i := range 3 {
		if bytes.Equal(member(attributes, i, 0), oidOpusInfo) {
			// The path descends through the attribute's set of values, the SpcSpOpusInfo
			// and its programName to the string.
			return string(contentOf(member(attributes, i, 1, 0, 0, 0)))
		}
	}
	return ""
}

// verify checks value, a raw RSA signature, against s and the key of its certificate.
func (s *Signature) verify(value []byte) error {
	if rsa.VerifyPKCS1v15(s.Certificate.key, crypto.SHA256, s.signedDigest(), value) != nil {
		return ErrBadSignature
	}
	return nil
}

// signedDigest returns the digest that the key signs.
func (s *Signature) signedDigest() []byte {
	sum := sha256.Sum256(s.attributes())
	return sum[:]
}

// indirectData returns the SpcIndirectDataContent. Its flags and its file name are obsolete, and empty.
func (s *Signature) indirectData() []byte {
	flags := element(asn1.BIT_STRING, []byte{0})
	file := tagged(0, tagged(2, element(asn1.Tag(0).ContextSpecific())))
	return sequence(
		sequence(oidPEImageData, sequence(flags, file)),
		sequence(algorithmSHA256, element(asn1.OCTET_STRING, s.Digest[:])),
	)
}

// attributes returns the set of authenticated attributes.
func (s *Signature) attributes() []byte {
	digest := sha256.Sum256(contentOf(s.indirectData())) // PKCS #7 leaves out tag and length
	programName := tagged(0, element(asn1.Tag(1).ContextSpecific(), []byte(s.Description)))
	return set(
		sequence(oidContentType, set(oidIndirectData)),
		sequence(oidMessageDigest, set(element(asn1.OCTET_STRING, digest[:]))),
		sequence(oidOpusInfo, set(sequence(programName))),
	)
}

// encode returns the ContentInfo of RFC 2315 that contains the RSA signature value.
func (s *Signature) encode(value []byte) []byte {
	signerInfo := sequence(
		version1,
		s.Certificate.issuerAndSerial,
		algorithmSHA256,
		tagged(0, contentOf(s.attributes())),
		algorithmRSA,
		element(asn1.OCTET_STRING, value),
	)
	signedData := sequence(
		version1,
		set(algorithmSHA256),
		sequence(oidIndirectData, tagged(0, s.indirectData())),
		tagged(0, s.Certificate.der),
		set(signerInfo),
	)
	return sequence(oidSignedData, tagged(0, signedData))
}

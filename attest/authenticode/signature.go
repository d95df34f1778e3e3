package authenticode

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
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

// Parts that are the same in every signature, in DER.
var (
	oidSignedData    = oid(1, 2, 840, 113549, 1, 7, 2)
	oidContentType   = oid(1, 2, 840, 113549, 1, 9, 3)
	oidMessageDigest = oid(1, 2, 840, 113549, 1, 9, 4)
	oidIndirectData  = oid(1, 3, 6, 1, 4, 1, 311, 2, 1, 4)
	oidOpusInfo      = oid(1, 3, 6, 1, 4, 1, 311, 2, 1, 12)
	oidPEImageData   = oid(1, 3, 6, 1, 4, 1, 311, 2, 1, 15)

	algorithmSHA256 = sequence(oid(2, 16, 840, 1, 101, 3, 4, 2, 1), element(asn1.NULL))
	algorithmRSA    = sequence(oid(1, 2, 840, 113549, 1, 1, 1), element(asn1.NULL))
	version1        = element(asn1.INTEGER, []byte{1})
)

// element returns the DER element with the given tag and the concatenated content. It
// panics for a tag number above 30 or for 4 GiB of content.
func element(tag asn1.Tag, content ...[]byte) []byte {
	var b cryptobyte.Builder
	b.AddASN1(tag, func(b *cryptobyte.Builder) { b.AddBytes(slices.Concat(content...)) })
	return b.BytesOrPanic()
}

func oid(arcs ...int) []byte {
	var b cryptobyte.Builder
	b.AddASN1ObjectIdentifier(arcs)
	return b.BytesOrPanic()
}

func sequence(members ...[]byte) []byte { return element(asn1.SEQUENCE, members...) }

// set returns a SET whose members are sorted as DER requires.
func set(members ...[]byte) []byte {
	return element(asn1.SET, slices.SortedFunc(slices.Values(members), bytes.Compare)...)
}

// tagged returns a constructed element with the context-specific tag n, written [n] in
// ASN.1.
func tagged(n asn1.Tag, members ...[]byte) []byte {
	return element(n.ContextSpecific().Constructed(), members...)
}

// contentOf returns the content of the element der, without its tag and length, or nil if
// der is malformed.
func contentOf(der cryptobyte.String) []byte {
	var inside cryptobyte.String
	if !der.ReadAnyASN1(&inside, nil) {
		return nil
	}
	return inside
}

// member returns the nested element of der that path selects. Each number in path is a
// zero-based position in the enclosing element. It returns nil if there is no such element.
func member(der cryptobyte.String, path ...int) []byte {
	for _, position := range path {
		rest := cryptobyte.String(contentOf(der))
		for range position + 1 {
			if !rest.ReadAnyASN1Element(&der, nil) {
				return nil
			}
		}
	}
	return der
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", attest.ErrMalformed, fmt.Errorf(format, args...))
}

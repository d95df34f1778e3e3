package evidencefile

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// Signature identifies an OpenPGP or Secure Boot signature in the evidence.
type Signature struct {
	Certificate string        // fingerprint
	SHA256      attest.Digest // the digest that identifies the signature in the log

	// created is the signature's date, and by is its issuer. Both are zero for Secure Boot,
	// where firmware ignores all dates.
	created time.Time
	by      *openpgp.Certificate
}

// CheckValidity returns an error that wraps [openpgp.ErrNotValidThen] if the signature is dated
// outside the validity of its certificate.
func (s Signature) CheckValidity() error {
	if s.by == nil {
		return nil
	}
	if end, ends := s.by.Expires(); s.created.Before(s.by.ValidFrom()) || ends && !s.created.Before(end) {
		return fmt.Errorf("certificate %s: %w: created %v", s.Certificate, openpgp.ErrNotValidThen, attest.At(s.created))
	}
	return nil
}

// Signatures returns all signatures in the evidence.
func (f *File) Signatures() ([]Signature, error) {
	switch {
	case f.Approved != nil:
		return parseOpenPGP([][]byte{f.Approved.Certificate}, [][]byte{f.Approved.Signature})
	case f.Index != nil:
		return parseOpenPGP(f.Index.Certificates(), indexPackets(f.Index))
	}
	var secureBoot []Signature
	var packets [][]byte
	for _, s := range f.Release.Signatures {
		if s.Kind == attest.Authenticode {
			secureBoot = append(secureBoot, Signature{Certificate: s.Certificate, SHA256: attest.SHA256(s.Signature)})
		} else {
			packets = append(packets, s.Signature)
		}
	}
	others, err := parseOpenPGP(f.Release.Certificates, packets)
	return append(others, secureBoot...), err
}

// indexPackets returns the OpenPGP signatures over a repository index. If two certificates
// have signed the index, it returns the signatures of both.
func indexPackets(b *evidence.IndexBundle) (packets [][]byte) {
	for _, s := range b.Signatures {
		packets = append(packets, s.Signature)
	}
	if b.Second != nil {
		for _, s := range b.Second.Signatures {
			packets = append(packets, s.Signature)
		}
	}
	return packets
}

// parseOpenPGP parses packets, and finds the issuer of each among certificates. It verifies
// no signature.
func parseOpenPGP(certificates, packets [][]byte) ([]Signature, error) {
	known := map[string]*openpgp.Certificate{}
	for _, raw := range certificates {
		c, err := openpgp.ParseCertificate(raw)
		if err != nil {
			return nil, err
		}
		known[c.Fingerprint()] = c
	}
	signatures := make([]Signature, len(packets))
	for i, packet := range packets {
		s, err := ParsePacket(packet)
		if err != nil {
			return nil, err
		}
		by := known[s.IssuerFingerprint]
		if by == nil {
			return nil, fmt.Errorf("certificate %s is not in the evidence", s.IssuerFingerprint)
		}
		signatures[i] = Signature{Certificate: s.IssuerFingerprint, SHA256: attest.SHA256(packet), created: s.Created, by: by}
	}
	return signatures, nil
}

// ParsePacket reads a binary OpenPGP signature over a file, or over the text of an index.
func ParsePacket(packet []byte) (*openpgp.Signature, error) {
	if s, err := openpgp.ParseTextSignature(packet); err == nil {
		return s, nil
	}
	return openpgp.ParseSignature(packet)
}

// Package revoked finds the revocations of an installation's OpenPGP keys in files, and
// stores them for the new log that a restore begins.
//
// Only the holder of a primary key can make a revocation, so no file has to be trusted. But
// admins also prepare revocations that they may never use, and a revocation cannot be
// undone. So a file that has only a revocation certificate is ignored: a revocation in a
// file counts only if it is stored together with its certificate.
package revoked

import (
	"bytes"
	"maps"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// beginBlock begins an armored certificate.
const beginBlock = "-----BEGIN PGP PUBLIC KEY BLOCK-----"

// Revocation is a verified revocation.
type Revocation struct {
	openpgp.Revocation

	Certificate *openpgp.Certificate
	Key         string // the fingerprint of the revoked key, which may be the certificate's primary key
	Signature   []byte
	Source      string // where the signature was found
}

// Search collects certificates and revocations. Its zero value has none.
type Search struct {
	certificates map[string][][]byte // the binary certificates, by the fingerprint of each of their keys
	// signatures are the revocations found so far, not yet verified.
	signatures []signature
}

type signature struct {
	packet []byte
	source string
}

// IsKeyFile reports whether path follows the naming that reprosign trust export or gpg use
// for certificate files.
func IsKeyFile(path string) bool {
	extension := filepath.Ext(path)
	switch filepath.Base(filepath.Dir(path)) {
	case "hu": // of a Web Key Directory
		return true
	case "keys":
		if extension == ".txt" {
			return true
		}
	}
	return slices.Contains([]string{".asc", ".pgp", ".gpg", ".keyring"}, extension)
}

// ReadFile adds the certificates in a file, with their revocations. It ignores a text file
// without an armored certificate, such as an armored signature.
func (s *Search) ReadFile(path string) error {
	data, err := userfile.ReadDecoded(path, openpgp.MaxKeyring)
	if err != nil {
		return err
	}
	// The first byte of binary OpenPGP data has its high bit set, unlike that of ASCII
	// text.
	if len(data) > 0 && data[0]&0x80 != 0 {
		return s.AddKeyring(data, path)
	}
	start := bytes.Index(data, []byte(beginBlock))
	if start < 0 {
		_, err := savedtext.Normalize(data) // Text that cannot be read may hide a certificate.
		return err
	}
	// Skip the description that an export puts before the certificate.
	return s.AddKeyring(data[start:], path)
}

// AddKeyring adds certificates, binary or armored, with their revocations.
func (s *Search) AddKeyring(keyring []byte, source string) error {
	certificates, err := openpgp.SplitKeyring(keyring)
	if err != nil {
		return err
	}
	for _, certificate := range certificates {
		s.AddCertificate(certificate, source)
	}
	return nil
}

// AddCertificate adds one certificate with its revocations. It ignores anything else.
func (s *Search) AddCertificate(certificate []byte, source string) {
	keys := openpgp.ListKeys(certificate)
	if len(keys) == 0 {
		return
	}
	if s.certificates == nil {
		s.certificates = map[string][][]byte{}
	}
	for _, key := range keys {
		s.certificates[key.Fingerprint] = append(s.certificates[key.Fingerprint], certificate)
	}
	var signatures openpgp.Revocations
	signatures.Collect(certificate)
	s.AddSignatures(signatures, source)
}

// AddSignatures adds revocations without their certificates. The caller must know that they
// were put into force, and not merely prepared.
func (s *Search) AddSignatures(signatures openpgp.Revocations, source string) {
	for _, packet := range signatures {
		s.signatures = append(s.signatures, signature{packet, source})
	}
}

// Keys returns the fingerprints of all keys that were added, sorted.
func (s *Search) Keys() []string { return slices.Sorted(maps.Keys(s.certificates)) }

// Revocations returns the verified revocations of the certificates whose signing keys have
// the given fingerprints.
func (s *Search) Revocations(fingerprints []string) (all []Revocation) {
	for _, fingerprint := range slices.Compact(slices.Sorted(slices.Values(fingerprints))) {
		if c := s.certificate(fingerprint); c != nil {
			all = append(all, s.revocationsOf(c)...)
		}
	}
	return all
}

// certificate returns the first intact copy of the certificate that signs with a key, without its
// revocations, or nil.
func (s *Search) certificate(fingerprint string) *openpgp.Published {
	for _, raw := range s.certificates[fingerprint] {
		whole, err := openpgp.ParsePublishedKey(raw, fingerprint)
		if err != nil {
			continue
		}
		if plain, err := openpgp.ParsePublished(whole.Certificate().Binary()); err == nil {
			return plain
		}
	}
	return nil
}

// revocationsOf returns the valid revocations of c, without duplicates. Anybody can derive
// further signatures from a published revocation by changing its unsigned part, and those
// must not fill the log.
func (s *Search) revocationsOf(c *openpgp.Published) (all []Revocation) {
	for _, found := range s.signatures {
		details, isRevoked := c.WithRevocations(openpgp.Revocations{found.packet}).Revocation()
		if !isRevoked {
			continue
		}
		key, err := c.Certificate().RevokedKey(found.packet)
		if err != nil {
			continue
		}
		r := Revocation{Revocation: details, Certificate: c.Certificate(), Key: key, Signature: found.packet, Source: found.source}
		if r.fitsLogEntry() && !slices.ContainsFunc(all, r.isEquivalent) {
			all = append(all, r)
		}
	}
	return all
}

func (r Revocation) isEquivalent(other Revocation) bool {
	return r.Key == other.Key && r.Reason == other.Reason && r.Created.Equal(other.Created)
}

// fitsLogEntry reports whether r is valid as a log entry. A signature that somebody has
// padded beyond the size limit is not, and a coordinator would reject it at each start. The
// coordinator's name in the trial entry is a placeholder.
func (r Revocation) fitsLogEntry() bool {
	return attest.Revocation{Coordinator: "any", Certificate: r.Certificate.Binary(), Signature: r.Signature}.Check() == nil
}

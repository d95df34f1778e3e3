package keyring

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// Installation describes the signing keys of a reprosign installation.
type Installation struct {
	// Named has the fingerprint of each signing key in any verified policy. This package
	// calls these the named keys.
	Named map[string]bool
	// Revocations are binary revocation signatures from the coordinator. [Dir.Check]
	// ignores those that do not verify.
	Revocations [][]byte
}

// Accepted describes the keys that have passed [Dir.Check]. All keys are given by their
// fingerprints.
type Accepted struct {
	// Own are the primary keys and subkeys that dnf and zypper get from [OwnKeysFile]. The
	// vendor has used these keys outside reprosign to sign rpm packages, so no policy needs
	// to name them.
	Own []string
	// Subkeys are the additional subkeys that dnf and zypper get. No policy names them, but
	// they are signed by the same primary key as a named key.
	Subkeys []string
	// Expires has the earliest expiry of each named key that expires.
	Expires map[string]time.Time
}

// Check verifies that the keyring packages built from d would make users trust only the
// installation's keys. It returns an error that names the file and the key if d has a key
// that no policy has named, or a revoked key without its revocation. The key file for rpm
// must not have a revoked key at all, because rpm can ignore the revocation.
//
// There are two exceptions. A primary key need not be named if one of its subkeys is. And
// the key file for rpm may have the keys in [Accepted.Own] and [Accepted.Subkeys], because
// old packages may have their signatures. Subkeys that no policy names are not checked for
// revocations.
func (d *Dir) Check(in Installation) (Accepted, error) {
	ch := checker{named: in.Named, own: d.own, accepted: Accepted{Expires: map[string]time.Time{}}}
	for _, binary := range in.Revocations {
		p, err := packet.Read(bytes.NewReader(binary))
		// The coordinator stores revocations unverified, so skip unreadable ones.
		if s, ok := p.(*packet.Signature); ok && err == nil {
			ch.revocations = append(ch.revocations, s)
		}
	}
	for _, f := range d.files {
		for _, c := range f.certificates {
			if err := ch.checkCertificate(c, f.forRPM); err != nil {
				return Accepted{}, fmt.Errorf("%s has %w", f.path, err)
			}
		}
	}
	return ch.accepted, nil
}

// checker is the state of one [Dir.Check]. Its errors complete the sentence "FILE has".
type checker struct {
	named       map[string]bool
	revocations []*packet.Signature
	own         []certificate
	accepted    Accepted
}

// checkCertificate checks c, and adds its keys to ch.accepted where they belong there.
// forRPM is true if c is from the key file for rpm.
func (ch *checker) checkCertificate(c certificate, forRPM bool) error {
	if err := ch.checkRevocations(c, forRPM); err != nil {
		return err
	}
	isOwn := slices.ContainsFunc(ch.own, func(own certificate) bool { return bytes.Equal(own.binary, c.binary) })
	if isOwn && forRPM {
		for _, k := range c.keys {
			ch.accepted.Own = appendOnce(ch.accepted.Own, k.fingerprint())
		}
		return nil
	}
	verified, err := ch.verifyNamedKeys(c)
	if err != nil {
		return err
	}
	// The key file for rpm may also have subkeys that no policy names, if the primary key
	// has signed them. Other files may not.
	var bound []string
	if forRPM {
		bound = boundKeys(verified, c)
	}
	// c.keys[0] is the primary key, and the others are its subkeys.
	for _, k := range c.keys[1:] {
		fingerprint := k.fingerprint()
		switch {
		case ch.named[fingerprint]:
		case slices.Contains(bound, fingerprint):
			ch.accepted.Subkeys = appendOnce(ch.accepted.Subkeys, fingerprint)
		default:
			return fmt.Errorf("the subkey %s, which no policy has named", fingerprint)
		}
	}
	return nil
}

// checkRevocations returns an error if c has a revoked key without its revocation or, if
// forRPM is true, any revoked key. It skips subkeys that no policy names, because reprosign
// trust export, which writes the directory, does not collect their revocations.
func (ch *checker) checkRevocations(c certificate, forRPM bool) error {
	for _, k := range c.keys {
		if k.IsSubkey && !ch.named[k.fingerprint()] {
			continue
		}
		// The coordinator knows no revocation of the vendor's own keys, but such a key may
		// carry one.
		for _, revocation := range slices.Concat(ch.revocations, k.signatures) {
			switch {
			case !c.isRevokedBy(k, revocation):
			case forRPM:
				return fmt.Errorf("the revoked key %s", k.fingerprint())
			case !c.hasRevocation(k, revocation):
				return fmt.Errorf("the revoked key %s without its revocation", k.fingerprint())
			}
		}
	}
	return nil
}

// verifyNamedKeys verifies the self-signatures of each key in c that a policy names,
// records its expiry in ch.accepted, and returns the certificate of one such key. For a
// subkey, this proves that the subkey has signed its primary key. It returns an error if c
// has no named key.
func (ch *checker) verifyNamedKeys(c certificate) (*openpgp.Published, error) {
	var verified *openpgp.Published
	for _, k := range c.keys {
		fingerprint := k.fingerprint()
		if !ch.named[fingerprint] {
			continue
		}
		var err error
		verified, err = openpgp.ParsePublishedKey(c.binary, fingerprint)
		if err != nil {
			return nil, fmt.Errorf("the key %s in an invalid certificate with the primary key %s: %w", fingerprint, c.keys[0].fingerprint(), err)
		}
		end, expires := verified.Certificate().Expires()
		if other, seen := ch.accepted.Expires[fingerprint]; expires && (!seen || end.Before(other)) {
			ch.accepted.Expires[fingerprint] = end
		}
	}
	if verified == nil {
		return nil, fmt.Errorf("the key %s, which no policy has named", c.keys[0].fingerprint())
	}
	return verified, nil
}

// boundKeys returns the fingerprints of the primary key of verified, and of the subkeys in
// c that this key has signed.
func boundKeys(verified *openpgp.Published, c certificate) []string {
	joined := openpgp.Join(verified)[0]
	joined.AddSubkeys(c.binary)
	var fingerprints []string
	for _, k := range openpgp.ListKeys(joined.Binary()) {
		fingerprints = append(fingerprints, k.Fingerprint)
	}
	return fingerprints
}

func appendOnce(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

package openpgp_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp/eddsa"
	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// This package judges certificates in three ways: the signer's own, a person's, and those in a
// distribution's keyring. Votes depend on the last two, so a change of one rule can split the
// rebuilders. This table shows where the three agree and where they differ.
func TestTheThreeReadersOfCertificatesDifferOnlyWhereKnown(t *testing.T) {
	t.Parallel()
	unchanged := func(*packager) {}
	revoke := func(reason pgp.ReasonForRevocation) func(*packager) {
		return func(p *packager) { p.must(p.RevokeKey(reason, "", onDay(60))) }
	}
	addUserIDWithoutExpiry := func(p *packager) {
		later := onDay(90)
		later.KeyLifetimeSecs = 0
		p.must(p.AddUserId("Other", "", "other@example.org", later))
	}
	// Each certificate is from day 0 and expires on day 100, unless the change says otherwise.
	for name, c := range map[string]struct {
		change                 func(*packager)
		day                    int // of the signature
		own, personal, keyring bool
	}{
		"before the key":          {unchanged, -1, false, false, false},
		"at the first second":     {unchanged, 0, true, true, true},
		"at the second of expiry": {unchanged, 100, false, false, false},
		"after the expiry":        {unchanged, 101, false, false, false},

		"after a renewal":                    {func(p *packager) { p.certify(90, lasting(300)) }, 150, true, true, true},
		"before a renewal that stands alone": {func(p *packager) { p.certify(90, lasting(300)) }, 50, false, true, true},
		"after a shortened lifetime":         {func(p *packager) { p.certify(20, lasting(30)) }, 50, false, false, false},
		"a newer user id without expiry":     {addUserIDWithoutExpiry, 150, false, true, false},

		// The signer makes no signature with a revoked key, whatever time the signature would carry.
		"before a retirement": {revoke(pgp.KeyRetired), 50, false, true, true},
		"after a retirement":  {revoke(pgp.KeyRetired), 70, false, false, false},
		"before a compromise": {revoke(pgp.KeyCompromised), 50, false, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPackager(t)
			p.Subkeys = nil
			c.change(p)
			if got := p.signsAsOwn(c.day); got != c.own {
				t.Errorf("as the signer's own certificate it is valid: %t, want %t", got, c.own)
			}
			if err := p.verifyAsPersonal(c.day); (err == nil) != c.personal {
				t.Errorf("as a personal key: %v, want valid: %t", err, c.personal)
			}
			if err := p.verifyInKeyring(c.day); (err == nil) != c.keyring {
				t.Errorf("in a keyring: %v, want valid: %t", err, c.keyring)
			}
		})
	}
}

// signsAsOwn reports whether the signer would date a signature of this certificate on a day.
func (p *packager) signsAsOwn(day int) bool {
	published, err := openpgp.ParsePublished(p.certificate())
	p.must(err)
	if _, revoked := published.Revocation(); revoked {
		return false
	}
	key := ed25519.NewKeyFromSeed(p.PrivateKey.PrivateKey.(*eddsa.PrivateKey).D)
	_, err = openpgp.SignBytes(published.Certificate(), key, []byte(signedText), openpgp.Options{Created: onDay(day).Now()})
	if errors.Is(err, openpgp.ErrNotValidThen) {
		return false
	}
	p.must(err)
	return true
}

func (p *packager) verifyAsPersonal(day int) error {
	key, err := openpgp.ParsePersonalKey(p.certificate())
	p.must(err)
	signature, err := openpgp.ParsePersonalSignature(openpgp.Armor(p.sign(p.PrivateKey, day)))
	p.must(err)
	return key.Verify(signature, []byte(signedText))
}

func (p *packager) verifyInKeyring(day int) error {
	keyring, err := openpgp.ReadKeyring(p.certificate(), []string{fmt.Sprintf("%X", p.PrimaryKey.Fingerprint)})
	p.must(err)
	return keyring.VerifyFile(p.sign(p.PrivateKey, day), openSigned)
}

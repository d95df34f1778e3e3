package policyedit

import (
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/words"
)

// Tally says how far a group of admins is from having signed an envelope.
type Tally struct {
	Signed  []string // names of those who have signed
	Pending []string // names of the others
	Missing int      // further signatures required
}

// String says what is missing, such as "1 more signature from alice, bob".
func (t Tally) String() string {
	return words.Count(t.Missing, "more signature") + " from " + strings.Join(t.Pending, ", ")
}

// Count verifies the signatures of admins on an envelope, which may be nil.
func Count(admins policy.Admins, e *attest.Envelope) Tally {
	var t Tally
	for _, k := range admins.Keys {
		if HasSigned(e, k) {
			t.Signed = append(t.Signed, k.Name())
		} else {
			t.Pending = append(t.Pending, k.Name())
		}
	}
	t.Missing = max(0, admins.Threshold-len(t.Signed))
	return t
}

// HasSigned reports whether an envelope, which may be nil, has a valid signature by a key.
func HasSigned(e *attest.Envelope, key attest.VerifierKey) bool {
	return e != nil && len(e.SignedBy([]attest.VerifierKey{key})) > 0
}

// ErrUnknownKey is the error of [LoadKeyOf] for a key that belongs to none of the owners.
var ErrUnknownKey = errors.New("unknown key")

// LoadKeyOf reads a private key. Its file contains no name, so it gets that of the first owner
// with the same public key.
func LoadKeyOf(file string, owners []attest.VerifierKey) (attest.SigningKey, error) {
	private, err := config.LoadPrivateKey(file)
	if err != nil {
		return attest.SigningKey{}, err
	}
	return KeyOf(file, private, owners)
}

// KeyOf is [LoadKeyOf] for a key that was read from the file already.
func KeyOf(file string, private crypto.Signer, owners []attest.VerifierKey) (attest.SigningKey, error) {
	unnamed, err := attest.NewSigningKey("owner", private)
	if err != nil {
		return attest.SigningKey{}, fmt.Errorf("%s: %w", file, err)
	}
	for _, owner := range owners {
		if owner.Fingerprint() == unnamed.Fingerprint() {
			return attest.NewSigningKey(owner.Name(), private)
		}
	}
	return attest.SigningKey{}, ErrUnknownKey
}

// Sign adds a signature for each file with an admin's key: one of the draft's own admins, or of
// the policy before, which may be nil. It calls again for each admin who has signed already.
func (d *Draft) Sign(files []string, before *Draft, again func(admin string)) error {
	admins := d.Admins.Keys
	advice := "an admin of the previous policy signs with --previous"
	if before != nil {
		admins, advice = slices.Concat(admins, before.Admins.Keys), "give --key the key of an admin: "+words.Names(d.Admins.Keys)
	}
	for _, file := range files {
		key, err := LoadKeyOf(file, admins)
		switch {
		case errors.Is(err, ErrUnknownKey):
			return failure.Advise(fmt.Errorf("%s: the key does not belong to an admin of this policy", file), "%s", advice)
		case err != nil:
		case d.Envelope == nil:
			d.Envelope, err = d.Seal(key)
		case HasSigned(d.Envelope, key.VerifierKey):
			again(key.Name())
		default:
			err = d.Envelope.AddSignature(key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// verify verifies that enough of a signed draft's own admins have signed it, and enough of those
// of the policy before, unless that is nil.
func (d Draft) verify(before *Draft) error {
	if _, err := policy.Pin(d.Envelope); err != nil || before == nil {
		return err
	}
	chain, err := policy.Pin(before.Envelope)
	if err != nil {
		return fmt.Errorf("--previous: %w", err)
	}
	return chain.Add(d.Envelope)
}

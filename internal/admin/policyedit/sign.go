package policyedit

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Tally counts the signatures of a group of admins on an envelope, the signed form of a
// policy.
type Tally struct {
	Signed  []string // names of the admins who have signed
	Pending []string // names of the admins who have not
	Missing int      // further signatures required
}

// String describes the missing signatures, as in "1 more signature from admin-1, admin-2".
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

// DescribeSubmission returns a message that names the admins who have signed v, and the
// publisher whose bus key submits it.
func DescribeSubmission(v *policy.Version, publisher string) string {
	return fmt.Sprintf("policy %d is signed by its admins %s; using the bus key of publisher %s", v.Serial, words.Names(v.Envelope.SignedBy(v.Admins.Keys)), publisher)
}

// HasSigned reports whether an envelope, which may be nil, has a valid signature by a key.
func HasSigned(e *attest.Envelope, key attest.VerifierKey) bool {
	return e != nil && len(e.SignedBy([]attest.VerifierKey{key})) > 0
}

// ErrUnknownKey is the error of [LoadKeyOf] for a key that belongs to none of the owners.
var ErrUnknownKey = errors.New("unknown key")

// ErrNotAdmin marks the error for a key that belongs to no admin of the policy.
var ErrNotAdmin = errors.New("the key belongs to no admin")

// LoadKeyOf reads the private key in file. The file contains no name, so the key gets the
// name of the first of owners with the same public key. If there is none, the error is
// [ErrUnknownKey].
func LoadKeyOf(file string, owners []attest.VerifierKey) (attest.SigningKey, error) {
	private, err := config.LoadPrivateKey(file)
	if err != nil {
		return attest.SigningKey{}, err
	}
	return KeyOf(file, private, owners)
}

// KeyOf is like [LoadKeyOf] for a key that has already been read. file is used only in
// errors.
func KeyOf(file string, private crypto.Signer, owners []attest.VerifierKey) (attest.SigningKey, error) {
	// The name "owner" is a placeholder. The fingerprint does not depend on it.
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

// LoadKeys reads the admin keys in files. Each key must belong to an admin of d or of the
// previous policy before, which may be nil. It calls note with a message that names the
// owner of each key.
func (d Draft) LoadKeys(files []string, before *Draft, note func(format string, args ...any)) ([]attest.SigningKey, error) {
	admins := d.Admins.Keys
	advice := "an admin of the previous policy signs with --previous"
	if before != nil {
		admins = slices.Concat(admins, before.Admins.Keys)
		advice = "pass --key with the key of an admin: " + words.Names(d.Admins.Keys)
	}
	var keys []attest.SigningKey
	for _, file := range files {
		key, err := LoadKeyOf(file, admins)
		if errors.Is(err, ErrUnknownKey) {
			err = failure.Mark(fmt.Errorf("%s: the key does not belong to an admin of this policy", file), ErrNotAdmin)
			return nil, failure.Advise(err, "%s", advice)
		}
		if err != nil {
			return nil, err
		}
		note("using the key of admin %s in %s", key.Name(), file)
		keys = append(keys, key)
	}
	return keys, nil
}

// Confirm reports whether the admin agrees to sign the policy with the given serial.
// mayLoosen is true if that policy permits more than its predecessor, or if the predecessor
// is unknown.
type Confirm func(ctx context.Context, serial uint64, mayLoosen bool) (bool, error)

// OnlyIfLooser returns a function that calls c if a policy may be looser, and otherwise
// agrees. c may be nil.
func (c Confirm) OnlyIfLooser() Confirm {
	return func(ctx context.Context, serial uint64, mayLoosen bool) (bool, error) {
		if c == nil || !mayLoosen {
			return true, nil
		}
		return c(ctx, serial, mayLoosen)
	}
}

// Ask returns an error unless the admin agrees to sign next with keys. before is the
// previous policy, and may be nil. Ask returns nil at once if c is nil, or if keys would
// add no signature.
func (c Confirm) Ask(ctx context.Context, before *policy.Policy, next Draft, keys []attest.SigningKey) error {
	addsSignature := slices.ContainsFunc(keys, func(k attest.SigningKey) bool { return !HasSigned(next.Envelope, k.VerifierKey) })
	if c == nil || !addsSignature {
		return nil
	}
	mayLoosen := next.Serial > 1
	if before != nil {
		mayLoosen = slices.ContainsFunc(policydiff.Compare(before, &next.Policy), func(c policydiff.Change) bool { return c.Loosens })
	}
	yes, err := c(ctx, next.Serial, mayLoosen)
	if err == nil && !yes {
		return errors.New("not signed; nothing was written")
	}
	return err
}

// Sign signs d with each of keys, which come from [Draft.LoadKeys]. If a key has already
// signed, Sign calls signedAlready with the admin's name instead.
func (d *Draft) Sign(keys []attest.SigningKey, signedAlready func(admin string)) (err error) {
	for _, key := range keys {
		switch {
		case d.Envelope == nil:
			d.Envelope, err = d.Seal(key)
		case HasSigned(d.Envelope, key.VerifierKey):
			signedAlready(key.Name())
		default:
			err = d.Envelope.AddSignature(key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// verify checks that enough of a signed draft's own admins have signed it. Unless before is nil,
// enough admins of the previous policy must have signed it too.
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

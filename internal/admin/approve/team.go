package approve

import (
	"crypto"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// unknownApprover labels the signature of a key whose name is not known. The signer takes the names
// from its policy.
const unknownApprover = "approver"

// team returns the people who may approve a, or nil if that is unknown. If the policy does
// not permit a, that is an error only if the policy is known to be the newest, and
// otherwise a warning. The type [policy.Admins] serves here for any group of approvers with
// a threshold.
func (p Approver) team(a *Approval) (*policy.Admins, error) {
	if p.Policy == nil {
		return nil, nil
	}
	team, err := p.Policy.Eligible(a.Suite, a.Kind)
	if origin := p.Policy.Log.Origin; origin != a.Log {
		err = fmt.Errorf("%w: it is for %s, and the policy is for %s", policy.ErrOtherLog, a.Log, origin)
	}
	switch {
	case err == nil:
		return &team, nil
	case p.Newest:
		return nil, a.refusal(err)
	}
	p.Progress.Warnf("under policy %d of your trust file it would not be signed, but there may be a newer policy: %v", p.Policy.Serial, err)
	return nil, nil
}

func (a *Approval) tally(team *policy.Admins) *policyedit.Tally {
	if team == nil {
		return nil
	}
	return new(policyedit.Count(*team, a.Envelope))
}

// loadKeys reads the approver's private keys. It fails for a key that is repeated, that has
// already signed a, or that is not in team, unless team is nil.
func (p Approver) loadKeys(a *Approval, team *policy.Admins) ([]attest.SigningKey, error) {
	var keys []attest.SigningKey
	for _, file := range p.Keys {
		private, err := config.LoadPrivateKey(file)
		if err != nil {
			return nil, err
		}
		key, err := p.nameKey(file, private, a, team)
		if err != nil {
			return nil, err
		}
		same := func(k attest.SigningKey) bool { return k.Fingerprint() == key.Fingerprint() }
		if policyedit.HasSigned(a.Envelope, key.VerifierKey) || slices.ContainsFunc(keys, same) {
			return nil, failure.Advise(failure.Newf(failure.Denied, "the key in %s is repeated: it has approved the %s already, and counts once", file, a.Subject()),
				"nothing was changed; each approval must come from another person")
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// nameKey gives a key the name that it has in team, or unknownApprover if team is nil.
func (p Approver) nameKey(file string, private crypto.Signer, a *Approval, team *policy.Admins) (attest.SigningKey, error) {
	if team == nil {
		key, err := attest.NewSigningKey(unknownApprover, private)
		if err == nil && key.Algorithm() != attest.Ed25519 {
			err = errors.New("admins and approvers have Ed25519 keys")
		}
		if err != nil {
			return key, failure.Usagef("%s: %w", file, err)
		}
		return key, nil
	}
	key, err := policyedit.KeyOf(file, private, team.Keys)
	if !errors.Is(err, policyedit.ErrUnknownKey) {
		return key, err
	}
	err = failure.Newf(failure.Denied, "the key in %s may not approve %ss for the suite %s: policy %d names %s",
		file, a.Kind, a.Suite, p.Policy.Serial, words.Names(team.Keys))
	if p.Newest {
		return key, failure.Advise(err, "only the admins can change that, with reprosign policy edit")
	}
	return key, failure.Advise(err, "if a later policy names the key, get the newest trust file from the admins")
}

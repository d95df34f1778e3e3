package sealed

import (
	"errors"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// ParseRecipients returns the public keys in text, which has the form that [ReadHolder]
// reads. It fails unless [ReadPrivateKey] can read the private part of each key, and so
// refuses keys that need a token or a plugin. Errors do not quote text.
func ParseRecipients(text string) ([]age.Recipient, error) {
	keys, unusable, err := parseKeys(text)
	if err != nil {
		return nil, err
	}
	if len(unusable) > 0 {
		return nil, failure.Advise(errors.Join(unusable...), keyAdvice)
	}
	var recipients []age.Recipient
	for _, key := range keys {
		r, err := recipient(key)
		if err != nil {
			return nil, err
		}
		switch r.(type) {
		case *age.X25519Recipient, *age.HybridRecipient, *agessh.Ed25519Recipient, *agessh.RSARecipient:
			recipients = append(recipients, r)
		default:
			return nil, failure.Advise(errors.New("only a plugin of age could decrypt with this key"), keyAdvice)
		}
	}
	return recipients, nil
}

// Identities returns k in the form that package age takes.
func (k *PrivateKey) Identities() []age.Identity { return k.identities }

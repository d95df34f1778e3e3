package signingkey

import (
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// TagKey is a copy of a signer's certificate among the tag keys of a policy, the keys that
// may sign the Git tags from which releases are built. Rebuilders verify tags with this
// copy, so a later expiry date or a revocation reaches them only with the next policy.
type TagKey struct {
	*openpgp.Published

	Key   policy.TagKey
	Suite string
	Rule  *policy.TagRule // the rule that lists Key; it points into the policy
}

// TagKeys returns the tag keys in p that are copies of the certificate whose signing key
// has the given fingerprint.
func TagKeys(p *policy.Policy, fingerprint string) []TagKey {
	var copies []TagKey
	for i := range p.Suites {
		s := &p.Suites[i]
		for j := range s.Tags {
			for _, key := range s.Tags[j].Keys {
				// Most tag keys belong to people, and need not parse as a signer's
				// certificate.
				if c, err := openpgp.ParsePublished(key.OpenPGP); err == nil && c.Certificate().Fingerprint() == fingerprint {
					copies = append(copies, TagKey{c, key, s.Name, &s.Tags[j]})
				}
			}
		}
	}
	return copies
}

// RenewCommand returns the command that replaces the copies in the policy with the
// certificate in file.
func (k TagKey) RenewCommand(file string) string {
	return "reprosign policy edit --suite " + k.Suite + " --tag-key " + words.Shell(file)
}

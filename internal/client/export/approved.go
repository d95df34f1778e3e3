package export

import (
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// withoutApproved returns the keys that clients get without choosing them one by one: from a
// keyring package, or by an address.
func (k *keys) withoutApproved() *keys {
	rest := *k
	_, rest.history = k.history.split()
	rest.certificates = certificates{}
	for _, c := range k.certificates.of(rest.history.fingerprints()) {
		rest.certificates[c.Certificate().Fingerprint()] = c
	}
	return &rest
}

// reviewApproved warns of keys for approvals that clients cannot tell from other keys. One policy
// cannot give a key both uses, but two can; and a policy does not know primary keys.
func (k *keys) reviewApproved(warn func(string, ...any)) {
	approved, others := k.history.split()
	for _, c := range k.certificates.of(approved.fingerprints()) {
		if slices.ContainsFunc(k.certificates.of(others.fingerprints()), func(other *openpgp.Published) bool { return primaryOf(other) == primaryOf(c) }) {
			warn("certificate %s has been named both for approvals and for files or an index, so its users may accept what was not rebuilt; "+
				"give approvals a certificate of their own", primaryOf(c))
		}
	}
}

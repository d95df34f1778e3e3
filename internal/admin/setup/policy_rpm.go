package setup

import (
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
)

// WarnOfRPMKeys returns a change that only warns, and does not modify the policy. It
// examines the keys that the next policy adds to current. It warns if older versions of rpm
// cannot use a key that signs rpm headers, and if a key that dnf uses will expire. A policy
// contains only fingerprints, so the certificates come from the signer whose settings are
// in signerFile.
func WarnOfRPMKeys(current *policy.Policy, signerFile string, warn func(string, ...any)) policyedit.Change {
	return func(next *policy.Policy) error {
		known := keyhealth.RPMKeys(current)
		for _, key := range keyhealth.RPMKeys(next) {
			if slices.Contains(known, key) {
				continue
			}
			if c, found := findAtSigner(signerFile, key.Fingerprint); found {
				warnOfRPMKey(key.Suite, c, warn)
			} else {
				warn("older versions of rpm require an RSA key, and key %s of suite %s cannot be checked from here; "+
					"run reprosign doctor once this policy is in force", key.Fingerprint, key.Suite)
			}
		}
		return warnOfExpiringKeys(current, signerFile, warn)(next)
	}
}

// warnOfExpiringKeys returns a change that only warns. It reports the expiring keys that
// dnf uses under the next policy but not under current, because a key is easiest to replace
// before customers have imported it. It skips keys whose certificate it cannot read at the
// signer.
func warnOfExpiringKeys(current *policy.Policy, signerFile string, warn func(string, ...any)) policyedit.Change {
	return func(next *policy.Policy) error {
		known := keyhealth.DNFKeys(current)
		for _, key := range keyhealth.DNFKeys(next) {
			if slices.Contains(known, key) {
				continue
			}
			c, found := findAtSigner(signerFile, key.Fingerprint)
			if !found { // reprosign doctor warns a year before the key expires.
				continue
			}
			if ends, expires := c.Certificate.Expires(); expires {
				warn("key %s of suite %s expires on %s, and dnf never learns that a key was extended; rotate to a key of type rsa4096, which does not expire (%s)",
					key.Fingerprint, key.Suite, ends.UTC().Format(time.DateOnly), keyhealth.RotationPage)
			}
		}
		return nil
	}
}

func findAtSigner(signerFile, fingerprint string) (Certificate, bool) {
	s, err := ReadSigner(signerFile)
	if err != nil {
		return Certificate{}, false
	}
	return s.find(fingerprint)
}

func warnOfRPMKey(suite string, c Certificate, warn func(string, ...any)) {
	if err := keyhealth.CheckRPMKey(c.Certificate); err != nil {
		warn("suite %s: %v; %s", suite, err, keyhealth.RPMKeyAdvice)
	}
}

// warnOfFileKeys warns if rpm cannot use a key that signs the files of s. It is called when
// s gets an index for rpm, and so begins to sign rpm headers. It does nothing if s signs
// them already.
func (i Installer) warnOfFileKeys(a Addition, s *policy.Suite) {
	signer, err := ReadSigner(a.Signer)
	if err != nil || s.RPMHeaders {
		return // Without the signer's files, reprosign doctor gives the same warning.
	}
	for _, fingerprint := range fileKeys(s) {
		if c, _ := signer.find(fingerprint); c.Certificate != nil {
			warnOfRPMKey(s.Name, c, i.Warn)
		}
	}
}

package setup

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
)

// WarnOfRPMKeys returns a step that changes nothing. It reviews each key that signs rpm headers in the
// next policy, but not in the current policy. A policy has only fingerprints, so the certificates
// come from the signer whose settings are in signerFile.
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

package backup

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// warnOfLostKeys warns of each OpenPGP certificate that a policy names and this machine's signer lacks.
func (o RestoreOptions) warnOfLostKeys(in setup.Existing, newest *policy.Version) {
	if !in.RunsSigner() {
		return
	}
	var seen []string
	for _, c := range signingkey.Certificates(in.SigningKeys(), "") {
		seen = append(seen, c.Fingerprint())
	}
	for i := range newest.Suites {
		suite := &newest.Suites[i]
		for _, c := range suite.Certificates {
			if attest.IsX509(c.Fingerprint) || slices.Contains(seen, c.Fingerprint) {
				continue
			}
			seen = append(seen, c.Fingerprint)
			o.Warn("policy %d names certificate %s for suite %s, and the restored signer lacks it; a key that the software HSM created after the backup is lost; "+
				"if no device has the key, start the installation and %s", newest.Serial, c.Fingerprint, suite.Name, signingkey.AfterLoss(c.Fingerprint))
		}
	}
}

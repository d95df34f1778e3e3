package keyhealth

import (
	"crypto/rsa"
	"fmt"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
)

// RPMKeyAdvice is the advice for an error from [CheckRPMKey].
const RPMKeyAdvice = "rotate to a key of type rsa4096 (" + RotationPage + "); " +
	"if the suite releases no rpm packages, pass --rpm-headers off to reprosign policy edit"

// RPMKey is a key that signs the headers of a suite's rpm packages.
type RPMKey struct{ Suite, Fingerprint string }

// RPMKeys returns all keys that sign rpm headers under a policy.
func RPMKeys(p *policy.Policy) (keys []RPMKey) {
	for i := range p.Suites {
		s := &p.Suites[i]
		for _, c := range s.Certificates {
			if s.RPMHeaders && c.Use == policy.UseArtifacts {
				keys = append(keys, RPMKey{s.Name, c.Fingerprint})
			}
		}
	}
	return keys
}

// CheckRPMKey returns an error if some versions of rpm would reject packages signed with
// c's key.
func CheckRPMKey(c *openpgp.Certificate) error {
	if _, isRSA := c.SigningKey().(*rsa.PublicKey); !isRSA {
		return fmt.Errorf("key %s is not an RSA key, so older versions of rpm cannot verify its packages", c.Fingerprint())
	}
	return c.CheckRPM()
}

// rpmKeyFindings returns a warning for each suite in which h signs rpm headers although its
// key is unsuitable for rpm.
func (h Held) rpmKeyFindings(p *policy.Policy) (findings []health.Finding) {
	for _, key := range RPMKeys(p) {
		if key.Fingerprint != h.Fingerprint() {
			continue
		}
		if err := CheckRPMKey(h.Certificate); err != nil {
			findings = append(findings, health.Finding{
				Level: health.Warning, Topic: health.Certificate, Name: key.Fingerprint + " for rpm in " + key.Suite,
				Text: fmt.Sprintf("suite %s: %v", key.Suite, err), Advice: RPMKeyAdvice,
			})
		}
	}
	return findings
}

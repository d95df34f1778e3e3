package keyhealth

import (
	"crypto/rsa"
	"fmt"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
)

// RPMKeyAdvice says what to do about an error of [CheckRPMKey].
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

// CheckRPMKey says why some versions of rpm would refuse the packages that a key signs.
func CheckRPMKey(c *openpgp.Certificate) error {
	if _, isRSA := c.SigningKey().(*rsa.PublicKey); !isRSA {
		return fmt.Errorf("key %s is not an RSA key, so older versions of rpm cannot verify its packages", c.Fingerprint())
	}
	return c.CheckRPM()
}

// rpmKeyFindings reports each suite in which the key signs rpm headers although it does not suit rpm.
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

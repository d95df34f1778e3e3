package evidencelayout

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// ExemptNames has the newest known exemption of each package name in one suite. Such an
// exemption is the admins' temporary permission to install any version of the package,
// although it was not rebuilt.
type ExemptNames struct {
	newest map[string]*signedNames
	admins policy.Admins
}

type signedNames struct {
	attest.NameExemption

	envelope *attest.Envelope
}

// ExemptNames returns the exemptions by name for suite. It ignores exemptions for a log
// that is not in chain.
func (k *Known) ExemptNames(suite string, chain *policy.Chain) ExemptNames {
	all := ExemptNames{newest: map[string]*signedNames{}, admins: chain.Newest().Admins}
	for _, e := range k.Exemptions {
		x, err := attest.ParseNameExemption(e.Payload)
		if err != nil || x.Suite != suite || !hasLog(chain, x.Log) {
			continue
		}
		signed := &signedNames{x, e}
		for _, name := range x.Packages {
			before := all.newest[name]
			if before == nil || x.Supersedes(before.Period) {
				all.newest[name] = signed
			}
		}
	}
	return all
}

// hasLog reports whether any policy in chain names the log called origin. Earlier policies
// count, because an exemption stays in force when a new log continues an ended one.
func hasLog(chain *policy.Chain, origin string) bool {
	return slices.ContainsFunc(chain.Since(0), func(v *policy.Version) bool { return v.Log.Origin == origin })
}

// Exemption is like [Known.Exemption] for the name of a package. An expired exemption is an
// error even if the index has the setting keep_exempted, which lets exempted files stay
// listed. An exemption by name identifies no file, so a client cannot distinguish a file
// that stayed from an attacker's.
func (n ExemptNames) Exemption(name string, now attest.Time) (Exemption, error) {
	x := n.newest[name]
	if x == nil {
		return Exemption{}, ErrNotExempt
	}
	if now >= x.Until {
		return Exemption{}, fmt.Errorf("the exemption of its name ended at %v", x.Until)
	}
	if _, err := attest.OpenNameExemption(x.envelope, n.admins.Keys, n.admins.Threshold); err != nil {
		return Exemption{}, fmt.Errorf("the admins have changed since the exemption of its name: %w", err)
	}
	terms := attest.Approval{Reason: x.Reason, At: x.At, Until: x.Until}
	return Exemption{Approval: terms, By: x.envelope.SignedBy(n.admins.Keys), ByName: true}, nil
}

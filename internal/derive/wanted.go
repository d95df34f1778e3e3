package derive

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Wanted returns the derivations that the policy has a use for in a request, without those for files
// that its back-end never builds. So a request stays the same one unless it can gain a value.
func Wanted(p *policy.Policy, r attest.Request) []attest.Derivation {
	suite, err := p.Suite(r.Suite)
	if err != nil { // the coordinator will say so
		return nil
	}
	return slices.DeleteFunc(p.Derivations(suite), func(d attest.Derivation) bool {
		switch r.Recipe.Backend {
		case "debian", "archlinux":
			return d != attest.DeriveRelations
		case "golang":
			return true
		}
		return false
	})
}

// Missing returns those of [Wanted] that the request does not ask for.
func Missing(p *policy.Policy, r attest.Request) []attest.Derivation {
	asked, _ := r.Recipe.Derivations() // a malformed list asks for none
	return slices.DeleteFunc(Wanted(p, r), func(d attest.Derivation) bool { return slices.Contains(asked, d) })
}

package derive

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// Wanted returns the derivations that the policy has a use for in a request, without those for files
// that its back-end never builds. So a request stays the same one unless it can gain a value.
func Wanted(p *policy.Policy, r attest.Request) Rules {
	suite, err := p.Suite(r.Suite)
	if err != nil { // the coordinator will say so
		return Rules{}
	}
	list := slices.DeleteFunc(p.Derivations(suite), func(d attest.Derivation) bool {
		switch r.Recipe.Backend {
		case "debian", "archlinux":
			return d != attest.DeriveRelations
		case "golang":
			return true
		}
		return false
	})
	return Rules{Derivations: list, AllEFI: slices.Contains(list, attest.DeriveAuthenticode) && slices.Contains(suite.Kinds, packaging.File)}
}

// Missing returns the part of [Wanted] that the request does not ask for.
func Missing(p *policy.Policy, r attest.Request) Rules {
	asked, _ := Asked(r.Recipe) // a malformed recipe asks for nothing
	wanted := Wanted(p, r)
	return Rules{
		Derivations: slices.DeleteFunc(wanted.Derivations, func(d attest.Derivation) bool { return slices.Contains(asked.Derivations, d) }),
		AllEFI:      wanted.AllEFI && !asked.AllEFI,
	}
}

package derive

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// EFIParameter is the parameter of a recipe that sets [Rules].AllEFI. Its only value is "all". Agents
// that would vote for another set do not know it, and so refuse the recipe.
const EFIParameter = "derive_efi"

const allEFI = "all"

// Rules say which files get a derived value. The zero value derives nothing.
type Rules struct {
	Derivations []attest.Derivation
	// AllEFI derives authenticode also from the kind file. An EFI program has that kind if its PE
	// header is not in its first 512 bytes.
	AllEFI bool
}

// Asked returns the rules of a recipe.
func Asked(recipe attest.Recipe) (Rules, error) {
	list, err := recipe.Derivations()
	if err != nil {
		return Rules{}, err
	}
	value, given := recipe.Parameters[EFIParameter]
	if given && (value != allEFI || !slices.Contains(list, attest.DeriveAuthenticode)) {
		return Rules{}, fmt.Errorf("parameter %q must be %q, and requires %s in the parameter %q", EFIParameter, allEFI, attest.DeriveAuthenticode, attest.DeriveParameter)
	}
	return Rules{Derivations: list, AllEFI: given}, nil
}

// Apply returns a copy of a recipe that asks for exactly these rules.
func (r Rules) Apply(recipe attest.Recipe) attest.Recipe {
	recipe = recipe.WithDerivations(r.Derivations...)
	delete(recipe.Parameters, EFIParameter)
	if r.AllEFI {
		recipe.Parameters[EFIParameter] = allEFI
	}
	return recipe
}

// Strip returns a copy of a recipe as a back-end gets it: neither it nor the build has a part in
// derived values.
func Strip(recipe attest.Recipe) attest.Recipe { return Rules{}.Apply(recipe) }

// Empty reports whether the rules derive nothing.
func (r Rules) Empty() bool { return len(r.Derivations) == 0 && !r.AllEFI }

// For returns the derivation that gives some files of a kind a value, or false if there is none.
func (r Rules) For(kind string) (d attest.Derivation, ok bool) {
	switch kind {
	case packaging.File:
		return attest.DeriveAuthenticode, r.AllEFI
	case packaging.Executable:
		d = attest.DeriveAuthenticode
	case packaging.Deb, packaging.Pacman:
		d = attest.DeriveRelations
	case packaging.RPM, packaging.SourceRPM:
		d = attest.DeriveRPMHeader
	}
	return d, slices.Contains(r.Derivations, d)
}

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

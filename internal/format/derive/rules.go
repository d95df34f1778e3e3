package derive

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// EFIParameter is the recipe parameter that sets [Rules].AllEFI. Its only value is "all".
// It is a separate parameter so that older rebuilders refuse the recipe, instead of voting
// for a different set of artifacts.
const EFIParameter = "derive_efi"

const allEFI = "all"

// Rules select the built files that get a derived value: a value, such as an rpm header or
// the Authenticode digest of an EFI program, that rebuilders compute from the file and also
// vote on. The zero value derives nothing.
type Rules struct {
	Derivations []attest.Derivation
	// AllEFI also derives the Authenticode digest for artifacts of the kind
	// [packaging.File]. An EFI program has that kind if its PE header is not in its first
	// 512 bytes.
	AllEFI bool
}

// Asked returns the rules that recipe requests.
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

// Strip returns a copy of recipe without the parameters for derived values. Back-ends
// receive this copy, because neither they nor the build compute derived values.
func Strip(recipe attest.Recipe) attest.Recipe { return Rules{}.Apply(recipe) }

// Empty reports whether the rules derive nothing.
func (r Rules) Empty() bool { return len(r.Derivations) == 0 && !r.AllEFI }

// For returns the derivation that applies to artifacts of kind. ok is false if the rules
// have none.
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

// Wanted returns the rules that the request r should ask for: the derivations that p allows
// for r's suite, except those for files that r's back-end never builds. Without that
// exception, a request would change although it gains no derived value.
func Wanted(p *policy.Policy, r attest.Request) Rules {
	suite, err := p.Suite(r.Suite)
	if err != nil { // the coordinator reports the unknown suite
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

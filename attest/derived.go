package attest

import (
	"io"
	"maps"
	"slices"
	"strings"
)

// Derivation is a way to compute a small value from a built file
// (docs/spec/derived-values.md). The signer cannot compute the value without the file, so
// rebuilders vote on it too: they add it to the [Artifacts] in their vote, as an artifact
// whose kind is the derivation.
//
// The value that a derivation yields for a file must never change, because rebuilders of
// all versions must agree on it.
type Derivation string

// The derivations. At most one applies to a file.
const (
	// DeriveAuthenticode gives the Authenticode digest of an EFI program: 32 bytes of SHA-256.
	DeriveAuthenticode Derivation = "authenticode"
	// DeriveRelations gives the fields of a package by which apt or pacman decide what to install.
	DeriveRelations Derivation = "relations"
	// DeriveRPMHeader gives the header of an rpm package, which is what rpm verifies a signature over.
	DeriveRPMHeader Derivation = "rpm-header"
)

// Derivations returns all derivations, sorted.
func Derivations() []Derivation {
	return []Derivation{DeriveAuthenticode, DeriveRelations, DeriveRPMHeader}
}

// NameFor returns the artifact name of the value that d derives from file: FILE/DERIVATION.
// File names cannot contain a slash, so a build cannot forge a derived value, and no file
// of an earlier release can be mistaken for one.
func (d Derivation) NameFor(file string) string { return file + "/" + string(d) }

// SplitDerived is the inverse of [Derivation.NameFor]. If name is a plain file name, it
// returns name and "".
func SplitDerived(name string) (file string, d Derivation) {
	file, rest, _ := strings.Cut(name, "/")
	return file, Derivation(rest)
}

// IsDerived reports whether an artifact's name refers to a derived value rather than a
// file.
func IsDerived(name string) bool { return strings.Contains(name, "/") }

// Hash is like [HashArtifact], but hashes the value that d derived from file, and names the
// artifact with [Derivation.NameFor].
func (d Derivation) Hash(value io.Reader, file string) (Artifact, State, error) {
	a, state, err := HashArtifact(value, file, string(d))
	if err != nil {
		return Artifact{}, nil, err
	}
	a.Name = d.NameFor(file)
	return a, state, nil
}

// Derivation returns how the artifact was derived, or "" if it is a file.
func (a Artifact) Derivation() Derivation {
	_, d := SplitDerived(a.Name)
	return d
}

// Files returns a copy of the set without its derived values.
func (s Artifacts) Files() Artifacts {
	return slices.DeleteFunc(slices.Clone(s), func(a Artifact) bool { return IsDerived(a.Name) })
}

// Files returns a copy of the decided artifacts without the derived values.
func (d Decision) Files() []Agreed {
	return slices.DeleteFunc(slices.Clone(d.Artifacts), func(a Agreed) bool { return IsDerived(a.Name) })
}

// checkMemberName checks that name is a valid name for a file or for a derived value.
func checkMemberName(name string) error {
	if file, d := SplitDerived(name); slices.Contains(Derivations(), d) {
		name = file
	}
	return CheckArtifactName(name)
}

// checkDerived checks that each derived value in s belongs to a file in s and has its
// derivation as its kind. s must be sorted.
func (s Artifacts) checkDerived() error {
	for _, a := range s {
		file, d := SplitDerived(a.Name)
		if d == "" {
			continue
		}
		if _, ok := s.Find(file); !ok || a.Kind != string(d) {
			return malformed("derived value %q has no file in the set, or is not of kind %s", a.Name, d)
		}
	}
	return nil
}

// checkMemberCount checks that list has 1 to [MaxSet] members, of which at most
// [MaxArtifacts] are files. The argument what names the members in errors.
func checkMemberCount[T any](what string, list []T, name func(T) string) error {
	files := 0
	for _, member := range list {
		if !IsDerived(name(member)) {
			files++
		}
	}
	switch {
	case files > MaxArtifacts:
		return malformed("%d %s, at most %d allowed", files, what, MaxArtifacts)
	case len(list) == 0 || len(list) > MaxSet:
		return malformed("%d %s with the derived values, 1 to %d allowed", len(list), what, MaxSet)
	}
	return nil
}

// DeriveParameter is the recipe parameter that lists the recipe's derivations, sorted and
// separated by single spaces. It applies to every back-end. A rebuilder that does not know
// the parameter refuses the recipe.
const DeriveParameter = "derive"

// Derivations parses the recipe's [DeriveParameter]. It returns nil if the parameter is
// absent. Errors wrap [ErrMalformed].
func (r Recipe) Derivations() ([]Derivation, error) {
	value, given := r.Parameters[DeriveParameter]
	if !given {
		return nil, nil
	}
	var list []Derivation
	for word := range strings.SplitSeq(value, " ") {
		d := Derivation(word)
		outOfOrder := len(list) > 0 && list[len(list)-1] >= d
		if !slices.Contains(Derivations(), d) || outOfOrder {
			return nil, malformed("parameter %q is %q; it must list some of %v, in this order", DeriveParameter, clip(value), Derivations())
		}
		list = append(list, d)
	}
	return list, nil
}

// WithDerivations returns a copy of the recipe whose [DeriveParameter] names the
// derivations in list. Unknown derivations are ignored.
func (r Recipe) WithDerivations(list ...Derivation) Recipe {
	var words []string
	for _, d := range Derivations() {
		if slices.Contains(list, d) {
			words = append(words, string(d))
		}
	}
	// Unlike maps.Clone, this gives a map that can be written to even if Parameters is nil.
	r.Parameters = maps.Collect(maps.All(r.Parameters))
	delete(r.Parameters, DeriveParameter)
	if words != nil {
		r.Parameters[DeriveParameter] = strings.Join(words, " ")
	}
	return r
}

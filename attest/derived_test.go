package attest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// withValues returns a set of n files with the longest names, each with its relations.
func withValues(t *testing.T, n int) (set attest.Artifacts) {
	t.Helper()
	for i := range n {
		name := fmt.Sprintf("%0*d", attest.MaxArtifactName, i)
		file, _, fileErr := attest.HashArtifact(strings.NewReader(name), name, "pkg.tar.zst")
		value, _, valueErr := attest.DeriveRelations.Hash(strings.NewReader("value"), name)
		if err := errors.Join(fileErr, valueErr); err != nil {
			t.Fatal(err)
		}
		set = append(set, file, value)
	}
	return set
}

func TestTheLargestSetWithDerivedValuesIsReadAgain(t *testing.T) {
	t.Parallel()
	set := withValues(t, attest.MaxSet/2)
	data, err := set.Encode()
	if err != nil {
		t.Fatal(err)
	}
	read, err := attest.ParseArtifacts(data)
	if err != nil || !slices.Equal(read, set) || len(read.Files()) != attest.MaxSet/2 {
		t.Errorf("got %d members, of which %d files, %v", len(read), len(read.Files()), err)
	}
	if err := withValues(t, attest.MaxSet/2+1).Check(); !errors.Is(err, attest.ErrMalformed) {
		t.Errorf("one more: got %v", err)
	}
}

func TestADerivedValueMustBelongToAFileOfItsSet(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*attest.Artifact){
		"of a file that is not there": func(a *attest.Artifact) { a.Name = "other/relations" },
		"of another kind":             func(a *attest.Artifact) { a.Kind = "deb" },
		"unknown":                     func(a *attest.Artifact) { a.Name, a.Kind = a.Name+"2", a.Kind+"2" },
		"of a value":                  func(a *attest.Artifact) { a.Name += "/relations" },
		"without a derivation":        func(a *attest.Artifact) { a.Name = strings.TrimSuffix(a.Name, a.Kind) },
	} {
		set := withValues(t, 1)
		change(&set[1])
		if err := set.Check(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestDerivationsOfARecipeHaveOneSpelling(t *testing.T) {
	t.Parallel()
	plain := attest.Recipe{Parameters: map[string]string{"a": "b"}}
	got, err := plain.WithDerivations(attest.DeriveRPMHeader, attest.DeriveRelations, attest.DeriveAuthenticode).Derivations()
	if err != nil || !slices.Equal(got, attest.Derivations()) || len(plain.Parameters) != 1 {
		t.Errorf("got %v, %v; the original has %v", got, err, plain.Parameters)
	}
	for _, value := range []string{"", "relations ", "relations relations", "relations authenticode", "relations,rpm-header", "sbom"} {
		r := attest.Recipe{Parameters: map[string]string{attest.DeriveParameter: value}}
		if _, err := r.Derivations(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%q: got %v", value, err)
		}
	}
}

func TestAStateGivesTheContentOfAShortArtifactOnly(t *testing.T) {
	t.Parallel()
	for size, fits := range map[int]bool{32: true, 127: true, 128: false, 160: false} {
		content := strings.Repeat("x", size)
		a, state, err := attest.HashArtifact(strings.NewReader(content), "a", "file")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := state.Content(a); fits != (err == nil) || fits && string(got) != content {
			t.Errorf("%d bytes: got %q, %v", size, got, err)
		}
	}
}

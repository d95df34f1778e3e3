package policyedit_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnotherDebianReleaseChangesOnlyItsSuite(t *testing.T) {
	archive := func(name, release, key string, with ...string) policy.Archive {
		return policy.Archive{Name: name, Release: release, Format: policy.IndexApt, Components: []string{"main"}, Keys: []string{key}, With: with}
	}
	old := []policy.Archive{archive("bookworm", "bookworm", "12"), archive("trixie", "trixie", "vendor"), archive("fixes", "trixie-security", "13s")}
	shared := []string{"bookworm"}
	p := &policy.Policy{Archives: slices.Clone(old), Suites: []policy.Suite{
		{Name: "stable", Archives: shared},
		{Name: "releases", Archives: shared, Backends: []string{attest.GitBackend}},
	}}
	change := policyedit.Git{Archives: []policy.Archive{
		archive("trixie", "trixie", "13"),
		archive("trixie-updates", "trixie-updates", "13", "trixie"),
		archive("trixie-security", "trixie-security", "13s", "trixie"),
	}}
	want := []any{
		append(old, archive("debian-trixie", "trixie", "13"), archive("trixie-updates", "trixie-updates", "13", "debian-trixie")),
		[]string{"bookworm"},
		[]string{"debian-trixie", "trixie-updates", "fixes"},
	}
	for range 2 {
		testkit.Check(t, change.Apply(p))
		if diff := cmp.Diff(want, []any{p.Archives, p.Suites[0].Archives, p.Suites[1].Archives}); diff != "" {
			t.Error(diff)
		}
	}
}

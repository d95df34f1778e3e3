package submit

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var versionCases = []struct {
	version, declared string
	isPrerelease      bool
	outranked         string // by its debs and rpms
}{
	{version: "2.0.0"},
	{version: "2.0.0+1-ga1b2"},
	{version: "20240115"},
	{version: "2.0.0-rc1", isPrerelease: true},
	{version: "1.1.0-0.1", isPrerelease: true},
	{version: "1.4-1", isPrerelease: true},
	{version: "2.0.0-rc1+git", isPrerelease: true},
	{version: "2.0.0.RC1", isPrerelease: true, outranked: "2.0.0"},
	{version: "3.0.0RC1", isPrerelease: true, outranked: "3.0.0"},
	{version: "2.0b1", isPrerelease: true, outranked: "2.0"},
	{version: "2.0b1-2", isPrerelease: true, outranked: "2.0"},
	{version: "1.1.1w", isPrerelease: true, outranked: "1.1.1"},
	{version: "1.1.1w", declared: "[0-9.]+[a-z]"},
	{version: "1.1.1w+fips", declared: "[0-9.]+[a-z]"},
	{version: "1.1.2", declared: "[0-9.]+[a-z]"},
	{version: "1.1.1w-rc1", declared: "[0-9.]+[a-z]", isPrerelease: true},
	{version: "2.0b1", declared: "[0-9.]+[a-z]|1", isPrerelease: true, outranked: "2.0"},
	{version: "2024-01-15", declared: "[0-9-]+"},
}

func TestOnlyPlainAndDeclaredVersionsAreFinal(t *testing.T) {
	t.Parallel()
	for _, c := range versionCases {
		if got := testkit.Must(ParseFinalVersions(c.declared)).IsPrerelease(c.version); got != c.isPrerelease {
			t.Errorf("%s with %q is a pre-release: got %t, want %t", c.version, c.declared, got, c.isPrerelease)
		}
	}
}

func TestAPrereleaseWithoutAHyphenOutranksItsFinalVersion(t *testing.T) {
	t.Parallel()
	for _, c := range versionCases {
		got := testkit.Must(ParseFinalVersions(c.declared)).outranked(packaging.Deb, c.version)
		if got != c.outranked {
			t.Errorf("%s with %q outranks %q, want %q", c.version, c.declared, got, c.outranked)
		}
		if !c.isPrerelease || c.declared != "" {
			continue
		}
		inPackage := pkgname.VersionFromTag(packaging.Deb, c.version)
		if isHigher := packaging.CompareVersions(inPackage, leadingNumbers.FindString(c.version)) > 0; isHigher != (got != "") {
			t.Errorf("%s is refused: got %t, but apt's order for %s says %t", c.version, got != "", inPackage, isHigher)
		}
	}
}

func TestPackagesAreExpectedFromTheClaimOrFromTheSuite(t *testing.T) {
	t.Parallel()
	plain := &policy.Suite{Kinds: []string{packaging.Deb, packaging.File}}
	indexed := &policy.Suite{Kinds: plain.Kinds, Indexes: make([]policy.Index, 1)}
	for name, c := range map[string]struct {
		claimed    attest.Artifacts
		hasCommand bool
		suite      *policy.Suite
		want       []string
	}{
		"a claimed rpm":            {attest.Artifacts{{Name: "a.rpm"}}, true, plain, []string{packaging.RPM}},
		"a claim without packages": {attest.Artifacts{{Name: "a.whl"}}, true, indexed, nil},
		"a command and an index":   {nil, true, indexed, []string{packaging.Deb}},
		"a command, but no index":  {nil, true, plain, nil},
		"an index, but no command": {nil, false, indexed, nil},
	} {
		if got := packageKinds(Request{claimedSet: c.claimed}, c.hasCommand, c.suite); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPacmanSortsLettersAfterANumberFirst(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{"2.0rc1": "", "2.0.rc1": "2.0"} {
		if got := (FinalVersions{}).outranked(packaging.Pacman, version); got != want {
			t.Errorf("%s outranks %q, want %q", version, got, want)
		}
	}
}

package retention_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/retention"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// parse reads words of the form NAME_VERSION or NAME_VERSION_ARCHITECTURE.
func parse(format *indexformat.Format, text string) []retention.Package {
	var packages []retention.Package
	for word := range strings.FieldsSeq(text) {
		name, rest, _ := strings.Cut(word, "_")
		version, architecture, _ := strings.Cut(rest, "_")
		packages = append(packages, retention.Package{Name: name, Version: version, Architecture: cmp.Or(architecture, format.AnyArchitecture)})
	}
	return packages
}

func TestMajor(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{
		"1.2.3-1": "1", "0.9": "0", "10.0~rc1": "10", "01.2": "1", "0:1.2": "1", "2:1.2": "2:1", "2024.01": "2024",
		"57": "", "57-1.el9": "", "20240131.1": "", "v1.2": "", "": "",
	} {
		if got := retention.Major(version); got != want {
			t.Errorf("Major(%q) = %q, want %q", version, got, want)
		}
	}
}

func TestAPackageIsCoveredOnlyWithinItsMajorVersion(t *testing.T) {
	t.Parallel()
	apt := testkit.Must(indexformat.Lookup(policy.IndexApt))
	for listed, want := range map[string]bool{
		"w_1.1_arm64": true, "w_1.2_arm64": true, "w_1.2": true,
		"w_1.0_arm64": false, "w_2.0_arm64": false, "w_1.2_amd64": false, "w_1:1.2": false, "other_1.2": false, "": false,
	} {
		if got := retention.Covers(apt, parse(apt, listed), parse(apt, "w_1.1_arm64")[0]); got != want {
			t.Errorf("%q covers it: %t, want %t", listed, got, want)
		}
	}
}

func TestWhichVersionsLeave(t *testing.T) {
	t.Parallel()
	const w = "w_2.0 w_2.1 w_2.2 w_2.3 w_2.4"
	const twoArchitectures = "w_2.0_amd64 w_2.1_amd64 w_2.2_amd64 w_2.0_arm64 w_2.1_arm64 w_2.2_arm64"
	type fields = map[string]string // by package, in Debian's syntax
	for name, test := range map[string]struct {
		format                        policy.IndexFormat // apt if empty
		keep                          int                // 2 if zero
		listed                        string
		requires, conflicts, provides fields
		leaving                       string
	}{
		"the oldest":                       {listed: w, leaving: "w_2.0 w_2.1 w_2.2"},
		"not the newest of a major":        {listed: "w_0.9 w_1.0 w_1.1 w_2.0 w_2.1", leaving: "w_1.0"},
		"a major of one architecture":      {listed: "w_1.0_arm64 w_1.1_amd64 w_2.0 w_2.1"},
		"versions without a major":         {listed: "w_7 w_8 w_9", leaving: "w_7"},
		"all but one if one is kept":       {keep: 1, listed: "g_1 w_1.0 w_2.0", requires: fields{"g_1": "w (= 1.0)"}, leaving: "w_1.0"},
		"not a needed version":             {listed: w + " g_1", requires: fields{"g_1": "w (= 2.0)"}, leaving: "w_2.1 w_2.2"},
		"a version that a newer replaces":  {listed: w + " g_1", requires: fields{"g_1": "w (>= 2.0), w"}, leaving: "w_2.0 w_2.1 w_2.2"},
		"not the highest in a range":       {listed: "w_1.0 g_1 " + w, requires: fields{"g_1": "w (>= 2.0), w (<< 2.2)"}, leaving: "w_2.0 w_2.2"},
		"not an alternative":               {listed: w + " g_1", requires: fields{"g_1": "x | w:any (<= 2.1)"}, leaving: "w_2.0 w_2.2"},
		"not the last without a conflict":  {listed: w + " g_1", requires: fields{"g_1": "w"}, conflicts: fields{"g_1": "w (>= 2.1)"}, leaving: "w_2.1 w_2.2"},
		"despite a conflict alone":         {listed: w + " g_1", conflicts: fields{"g_1": "w (>= 2.1)"}, leaving: "w_2.0 w_2.1 w_2.2"},
		"not the last provider of a name":  {listed: w + " g_1", requires: fields{"g_1": "abi1"}, provides: fields{"w_2.0": "abi1", "w_2.1": "abi1"}, leaving: "w_2.0 w_2.2"},
		"a provider with a successor":      {listed: w + " g_1 n_1", requires: fields{"g_1": "abi1"}, provides: fields{"w_2.0": "abi1", "n_1": "abi1"}, leaving: "w_2.0 w_2.1 w_2.2"},
		"a provider without a version":     {listed: w + " g_1", requires: fields{"g_1": "abi (= 1)"}, provides: fields{"w_2.0": "abi (= 1)", "w_2.1": "abi"}, leaving: "w_2.1 w_2.2"},
		"not what a needed version needs":  {listed: "l_1 l_2 l_3 g_1 " + w, requires: fields{"g_1": "w (= 2.0)", "w_2.0": "l (= 1)"}, leaving: "w_2.1 w_2.2"},
		"not what an older major needs":    {listed: "l_1 l_2 l_3 w_1.0 w_2.0 w_2.1", requires: fields{"w_1.0": "l (= 1)"}},
		"versions that need only another":  {listed: "l_1 l_2 l_3 w_1 w_2 w_3", requires: fields{"w_1": "l (= 1)", "l_1": "w (= 1)"}, leaving: "l_1 w_1"},
		"on other architectures":           {listed: twoArchitectures + " g_1_amd64", requires: fields{"g_1_amd64": "w (= 2.0)"}, leaving: "w_2.0_arm64"},
		"nowhere for a package for all":    {listed: twoArchitectures + " g_1", requires: fields{"g_1": "w (= 2.0)"}},
		"not on a named architecture":      {listed: twoArchitectures + " g_1_amd64", requires: fields{"g_1_amd64": "w:arm64 (= 2.0)"}, leaving: "w_2.0_amd64"},
		"not on a foreign architecture":    {listed: twoArchitectures + " g_1_i386", requires: fields{"g_1_i386": "w (= 2.0)"}},
		"a deb with a revision":            {listed: "w_2.0-1 w_2.1-1 w_2.2-1 g_1", requires: fields{"g_1": "w (= 2.0)"}, leaving: "w_2.0-1"},
		"not an rpm of any release":        {format: policy.IndexRPM, listed: "w_2.0-1 w_2.0-2 w_2.1-1 w_2.2-1 g_1-1", requires: fields{"g_1-1": "w (= 0:2.0)"}, leaving: "w_2.0-1"},
		"not an rpm of the needed release": {format: policy.IndexRPM, listed: "w_2.0-1 w_2.0-2 w_2.1-1 w_2.2-1 g_1-1", requires: fields{"g_1-1": "w (= 2.0-1)"}, leaving: "w_2.0-2"},
	} {
		t.Run(name, func(t *testing.T) {
			format := testkit.Must(indexformat.Lookup(cmp.Or(test.format, policy.IndexApt)))
			files := strings.Fields(test.listed)
			relationsOf := func(i int) retention.Relations {
				return retention.Relations{
					Requires:  lint.DebConditions(test.requires[files[i]]),
					Conflicts: lint.DebConditions(test.conflicts[files[i]]),
					Provides:  lint.DebConditions(test.provides[files[i]]),
				}
			}
			var leaving []string
			for i, stays := range retention.Stays(format, parse(format, test.listed), cmp.Or(test.keep, 2), relationsOf) {
				if !stays {
					leaving = append(leaving, files[i])
				}
			}
			if got := strings.Join(leaving, " "); got != test.leaving {
				t.Errorf("%q leave, want %q", got, test.leaving)
			}
		})
	}
}

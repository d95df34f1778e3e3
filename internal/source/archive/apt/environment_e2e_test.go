//go:build e2e

package apt_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

// Whatever the archive offers, a build gets the packages that apt would choose on a builder.
func TestE2EBuildsHaveThePackagesThatAptChooses(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	for _, p := range []apttest.Package{
		{Name: "libfoo1", Version: "1.0-1"},
		{Name: "libfoo1", Version: "1.1-1"},
		{Name: "libfoo-dev", Version: "1.1-1", Fields: "Depends: libfoo1 (= 1.1-1), libbar-dev\n"},
		{Name: "libbar-dev", Version: "2-1", Fields: "Depends: libfoo-dev\nRecommends: doc\n"},
		{Name: "doc", Version: "1"},
		{Name: "python3", Version: "3.13-1", Fields: "Multi-Arch: allowed\n"},
		{Name: "tool-a", Version: "1-1", Fields: "Provides: tool (= 1)\nPriority: optional\n"},
		{Name: "tool-b", Version: "1-1", Fields: "Provides: tool (= 2)\nPriority: optional\n"},
		{Name: "tool-c", Version: "1-1", Fields: "Provides: tool (= 2)\nPriority: optional\nConflicts: tool-b\n"},
		{Name: "broken", Version: "1-1", Fields: "Depends: nothing\nProvides: fixable\nPriority: important\n"},
		{Name: "works", Version: "1-1", Fields: "Provides: fixable\nPriority: extra\n"},
		{Name: "old-gcc", Version: "1-1", Fields: "Conflicts: gcc\nProvides: compiler\nPriority: important\n"},
		{Name: "new-gcc", Version: "1-1", Fields: "Provides: compiler\nPriority: optional\n"},
		{Name: "old", Version: "1-1", Fields: "Depends: doc\n"},
		{Name: "new", Version: "1-1", Fields: "Conflicts: old\n"},
		{Name: "any-will-do", Version: "1-1", Fields: "Depends: old | new\n"},
		{Name: "wants-new", Version: "1-1", Fields: "Depends: new\n"},
		{Name: "half", Version: "1-1", Fields: "Depends: doc, missing\nProvides: whole\nPriority: important\n"},
		{Name: "other-half", Version: "1-1", Fields: "Provides: whole\n"},
		{Name: "foreign", Version: "1-1", Fields: "Conflicts: gcc:i386, make:i386\n"},
		{Name: "chooser", Version: "1-1", Fields: "Depends: tool-b | tool-c, missing | libfoo1 (>= 1.1)\n"},
	} {
		a.Add(t, p)
	}
	needs := map[string]string{
		"plain":        "Build-Depends: libfoo-dev (>= 1.0), python3:any\n",
		"provided":     "Build-Depends: tool\n",
		"versioned":    "Build-Depends: tool (<< 2)\n",
		"twice":        "Build-Depends: tool-c, tool\n",
		"unusable":     "Build-Depends: fixable\n",
		"conflicting":  "Build-Depends: compiler\n",
		"replaced":     "Build-Depends: any-will-do, wants-new\n",
		"given-up":     "Build-Depends: whole\n",
		"elsewhere":    "Build-Depends: foreign\n",
		"alternatives": "Build-Depends: chooser\nBuild-Conflicts: doc, libfoo1 (<< 1.1)\n",
		"restricted":   "Build-Depends: doc <pkg.x>, tool-a <!nocheck>, works [arm64], new-gcc [linux-any]\n",
		"apart":        "Build-Depends: tool-a\nBuild-Depends-Arch: new-gcc\nBuild-Depends-Indep: doc\n",
	}
	for name, fields := range needs {
		a.AddSource(t, apttest.Source{Name: name, Version: "1", Fields: fields})
		a.Add(t, apttest.Package{Name: name + "-bin", Version: "1", Source: name})
		a.Add(t, apttest.Package{Name: name + "-doc", Version: "1", Source: name, Architecture: "all"})
	}
	a.Publish(t, time.Now())
	catalog, real := mustOpen(t, a), newAptRoot(t, a.SourcesList())
	for name := range needs {
		for packages, options := range map[archive.Packages][]string{archive.Together: nil, archive.Dependent: {"--arch-only"}, archive.Independent: {"--indep-only"}} {
			plans, err := catalog.Plan(t.Context(), archive.Target{Name: name, Build: archive.Build{Packages: packages}})
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			if diff := cmp.Diff(real.buildsWith(t, name, options...), versions(plans[0].List)); diff != "" {
				t.Errorf("%s, %s: -apt +chosen:\n%s", name, packages, diff)
			}
		}
	}
}

func TestE2EReleasesThatAreNotAutomaticGiveOnlyWhatNoOtherHas(t *testing.T) {
	t.Parallel()
	main, backports, experimental := apttest.Stocked(t, "trixie"), apttest.New(t, "trixie-backports"), apttest.New(t, "experimental")
	backports.Fields, experimental.Fields = "NotAutomatic: yes\nButAutomaticUpgrades: yes\n", "NotAutomatic: yes\n"
	backports.Policy.With = []string{"trixie", "experimental"}
	for a, packages := range map[*apttest.Archive][]apttest.Package{
		main: {{Name: "debhelper", Version: "13", Fields: "Depends: libdh (= 13)\n"}, {Name: "libdh", Version: "13"}, {Name: "foo", Version: "1"}},
		backports: {
			{Name: "debhelper", Version: "14", Fields: "Depends: libdh (= 14)\nProvides: compat (= 14)\n"},
			{Name: "libdh", Version: "14"},
			{Name: "make", Version: "5"},
			{Name: "new", Version: "1"},
			{Name: "foo", Version: "2"},
			{Name: "bar", Version: "2"},
		},
		experimental: {{Name: "new", Version: "2"}, {Name: "debhelper", Version: "15", Fields: "Provides: compat (= 14)\n"}},
	} {
		for _, p := range packages {
			a.Add(t, p)
		}
	}
	main.AddSource(t, apttest.Source{Name: "foo", Version: "1"})
	backports.AddSource(t, apttest.Source{Name: "foo", Version: "2", Fields: "Build-Depends: debhelper, new\n"})
	backports.AddSource(t, apttest.Source{Name: "bar", Version: "2", Fields: "Build-Depends: compat (= 14)\n"})
	for _, a := range []*apttest.Archive{main, backports, experimental} {
		a.Publish(t, time.Now())
	}
	if err := os.WriteFile(main.Keyring, slices.Concat(read(t, main.Keyring), read(t, backports.Keyring), read(t, experimental.Keyring)), 0o644); err != nil {
		t.Fatal(err)
	}
	catalog := mustOpen(t, main, backports, experimental)
	plan := func(name, version string) archive.Plan {
		plans, err := catalog.Plan(t.Context(), archive.Target{Name: name, Version: version})
		if err != nil {
			t.Fatal(err)
		}
		return plans[0]
	}
	real := newAptRoot(t, main.SourcesList()+backports.SourcesList()+experimental.SourcesList())
	if diff := cmp.Diff(real.buildsWith(t, "foo=2"), versions(plan("foo", "2").List)); diff != "" {
		t.Errorf("-apt +chosen:\n%s", diff)
	}
	if got := versions(plan("bar", "").List); !slices.Contains(got, "debhelper 14") || !slices.Contains(got, "libdh 14") || !slices.Contains(got, "make 4.4-1") {
		t.Errorf("a source that requires a backport is built with %v", got)
	}
	if got := plan("foo", "").Version; got != "1" {
		t.Errorf("without a version, %s is built", got)
	}
}

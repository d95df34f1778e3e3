package archive_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/archive/archivetest"
)

func TestReleasesThatAreNotAutomaticGiveOnlyWhatNoOtherHas(t *testing.T) {
	t.Parallel()
	main, backports, experimental := stocked(t, "trixie"), archivetest.New(t, "trixie-backports"), archivetest.New(t, "experimental")
	backports.Fields, experimental.Fields = "NotAutomatic: yes\nButAutomaticUpgrades: yes\n", "NotAutomatic: yes\n"
	backports.Policy.With = []string{"trixie", "experimental"}
	for a, packages := range map[*archivetest.Archive][]archivetest.Package{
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
	main.AddSource(t, archivetest.Source{Name: "foo", Version: "1"})
	backports.AddSource(t, archivetest.Source{Name: "foo", Version: "2", Fields: "Build-Depends: debhelper, new\n"})
	backports.AddSource(t, archivetest.Source{Name: "bar", Version: "2", Fields: "Build-Depends: compat (= 14)\n"})
	for _, a := range []*archivetest.Archive{main, backports, experimental} {
		a.Publish(t, time.Now())
	}
	if err := os.WriteFile(main.Keyring, slices.Concat(contents(t, main.Keyring), contents(t, backports.Keyring), contents(t, experimental.Keyring)), 0o644); err != nil {
		t.Fatal(err)
	}
	apt := mustOpen(t, main, backports, experimental)
	plan := func(name, version string) archive.Plan {
		plans, err := apt.Plan(t.Context(), archive.Target{Name: name, Version: version})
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

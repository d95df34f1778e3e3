package apt_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

func open(t *testing.T, cache string, archives ...*apttest.Archive) (*apt.Catalog, error) {
	t.Helper()
	return apt.Open(t.Context(), apttest.Config(cache, archives...))
}

func mustOpen(t *testing.T, archives ...*apttest.Archive) *apt.Catalog {
	t.Helper()
	a, err := open(t, t.TempDir(), archives...)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestWhatCannotBeInstalledIsNamedWithTheReason(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.Add(t, apttest.Package{Name: "libfoo-dev", Version: "1.1-1", Fields: "Depends: libfoo1 (>= 1.1)\n"})
	a.Add(t, apttest.Package{Name: "libfoo1", Version: "1.0-1"})
	a.Add(t, apttest.Package{Name: "enemy", Version: "1-1", Fields: "Conflicts: make (>= 4)\n"})
	a.Add(t, apttest.Package{Name: "enemy2", Version: "1-1", Fields: "Breaks: friend\n"})
	a.Add(t, apttest.Package{Name: "friend", Version: "1-1"})
	for name, c := range map[string]struct{ needs, why string }{
		"too-old": {"libfoo-dev", "source too-old 1 requires libfoo-dev: libfoo-dev 1.1-1 requires libfoo1 (>= 1.1): the newest version is 1.0-1"},
		"unknown": {"x | libfoo1", "source unknown 1 requires x: no archive has it"},
		"opposed": {"enemy2, friend", "friend 1-1 conflicts with enemy2 1-1, which is also required"},
		"at-odds": {"enemy", "enemy 1-1 conflicts with make 4.4-1, which is also required"},
	} {
		a.AddSource(t, apttest.Source{Name: name, Version: "1", Fields: "Build-Depends: " + c.needs + "\n"})
		a.Add(t, apttest.Package{Name: name, Version: "1"})
		a.Publish(t, time.Now())
		if _, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: name}); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, want …%s…", name, err, c.why)
		}
	}
}

// What rebuilders check first must hold for every list.
func TestArchivesVouchForTheListsMadeFromThem(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.AddSource(t, apttest.Source{Name: "make", Version: "4.4-1"})
	a.Publish(t, time.Now())
	plans, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "make"})
	if err != nil {
		t.Fatal(err)
	}
	if err := plans[0].List.Vouch([]policy.Archive{a.Policy}, openFrom(plans[0].Files)); err != nil {
		t.Error(err)
	}
}

func TestDebian12IsBuiltWithoutMergingUsrAsByItsBuilders(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ origin, version, want string }{
		{"Debian", "37~deb12u1", "usr-is-merged"},
		{"Debian", "38", "usrmerge"},
		{"Example", "37~deb12u1", "usrmerge"},
	} {
		a := apttest.Stocked(t, "bookworm")
		a.Fields = "Origin: " + c.origin + "\n"
		a.Add(t, apttest.Package{Name: "init-system-helpers", Version: "1", Fields: "Essential: yes\nDepends: usrmerge | usr-is-merged\n"})
		a.Add(t, apttest.Package{Name: "usrmerge", Version: c.version, Fields: "Provides: usr-is-merged\n"})
		a.Add(t, apttest.Package{Name: "usr-is-merged", Version: c.version})
		a.Add(t, apttest.Package{Name: "foo", Version: "1"})
		a.AddSource(t, apttest.Source{Name: "foo", Version: "1"})
		a.Publish(t, time.Now())
		plans, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "foo"})
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(versions(plans[0].List), func(p string) bool { return !strings.HasPrefix(p, "usr") })
		if !slices.Equal(got, []string{c.want + " " + c.version}) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

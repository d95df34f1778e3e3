package apt_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

func withTools(t *testing.T) archive.Config {
	t.Helper()
	a := apttest.Stocked(t, "trixie")
	a.Add(t, apttest.Package{Name: "python3", Version: "3.13-1", Fields: "Depends: libpython3\nRecommends: make\nProvides: python\n"})
	a.Add(t, apttest.Package{Name: "libpython3", Version: "3.13-1"})
	a.Add(t, apttest.Package{Name: "sed", Version: "4.9-1", Fields: "Essential: yes\n"})
	a.Publish(t, time.Now())
	return apttest.Config(t.TempDir(), a)
}

func TestNamedPackagesAreInstalledWithoutCompilers(t *testing.T) {
	t.Parallel()
	c := withTools(t)
	for entry, added := range map[string]string{
		"dash":                "",
		"python3":             "libpython3 python3",
		"python":              "libpython3 python3",
		"make=4.4-1":          "make",
		"clang | make (>= 4)": "make",
		"make [arm64]":        "",
		"build-essential":     "build-essential gcc make",
		"make (<< 4) | gawk":  "gawk",
		"libpython3:amd64":    "libpython3",
	} {
		e, err := apt.PackageEnvironment(t.Context(), c, []string{entry})
		if err != nil {
			t.Errorf("%s: %v", entry, err)
			continue
		}
		got, want := map[string]bool{}, map[string]bool{}
		for _, p := range e.List.Packages {
			got[p.Name] = true
		}
		for name := range strings.FieldsSeq("dash libc6 mawk sed " + added) {
			want[name] = true
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: -want +got:\n%s", entry, diff)
		}
		if err := e.List.Vouch(c.Archives, openFrom(e.Files)); err != nil {
			t.Errorf("%s: %v", entry, err)
		}
		if err := apt.CheckEnvironment(e.List, []string{entry}, openFrom(e.Files)); err != nil {
			t.Errorf("%s: %v", entry, err)
		}
	}
}

func TestPackagesThatCannotBeInstalledAreNamed(t *testing.T) {
	t.Parallel()
	c := withTools(t)
	for why, packages := range map[string][]string{
		"for amd64: no package is named pyhton3, nomake | gmake": {"pyhton3", "gcc", "nomake | gmake"},
		"requires make (= 4.3-1): the newest version is 4.4-1":   {"make=4.3-1"},
		`"make gcc" is not a package`:                            {"make gcc"},
		`"make, gcc" is not a package`:                           {"make, gcc"},
		`"make>=4" is not a package`:                             {"make>=4"},
		`"" is not a package`:                                    {""},
	} {
		if _, err := apt.PackageEnvironment(t.Context(), c, packages); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: got %v, want …%s…", packages, err, why)
		}
	}
}

func TestEnvironmentWithOtherPackagesThanTheNamedOnesIsRefused(t *testing.T) {
	t.Parallel()
	e, err := apt.PackageEnvironment(t.Context(), withTools(t), []string{"python3", "make"})
	if err != nil {
		t.Fatal(err)
	}
	for why, packages := range map[string][]string{
		"has the package make 4.4-1, which the build does not require": {"python3"},
		"lacks the package gcc 4:14.2.0-1":                             {"python3", "make", "gcc"},
		"requires make (>= 5): the newest version is 4.4-1":            {"python3", "make (>= 5)"},
	} {
		if err := apt.CheckEnvironment(e.List, packages, openFrom(e.Files)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: got %v, want …%s…", packages, err, why)
		}
	}
}

func TestWhoeverMakesAnEnvironmentCannotChooseItsPackages(t *testing.T) {
	t.Parallel()
	e, err := apt.PackageEnvironment(t.Context(), withTools(t), []string{"gawk"})
	if err != nil {
		t.Fatal(err)
	}
	for why, without := range map[string][]string{
		"has the package gawk":   nil, // a second provider of awk
		"lacks the package mawk": {"mawk"},
		"lacks the package sed":  {"gawk", "sed"}, // essential, but nothing depends on it
	} {
		l := e.List
		l.Packages = slices.DeleteFunc(slices.Clone(l.Packages), func(p buildenv.Package) bool { return slices.Contains(without, p.Name) })
		if err := apt.CheckEnvironment(l, nil, openFrom(e.Files)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("got %v, want …%s…", err, why)
		}
	}
}

func TestAgentsRepeatTheChoiceWithoutTheListsThatAreNotPinned(t *testing.T) {
	t.Parallel()
	main, updates := apttest.Stocked(t, "trixie"), apttest.New(t, "trixie-updates")
	main.Add(t, apttest.Package{Name: "first", Version: "1"})
	main.Add(t, apttest.Package{Name: "second", Version: "1"})
	updates.Add(t, apttest.Package{Name: "first", Version: "2", Fields: "Depends: nothing\n"})
	var keyring []byte
	for _, a := range []*apttest.Archive{main, updates} {
		a.Publish(t, time.Now())
		key, err := os.ReadFile(a.Keyring)
		if err != nil {
			t.Fatal(err)
		}
		keyring = append(keyring, key...)
	}
	c, packages := apttest.Config(t.TempDir(), updates, main), []string{"first | second"}
	c.Keyring = filepath.Join(t.TempDir(), "keyring")
	if err := os.WriteFile(c.Keyring, keyring, 0o600); err != nil {
		t.Fatal(err)
	}
	e, err := apt.PackageEnvironment(t.Context(), c, packages)
	if err == nil {
		err = apt.CheckEnvironment(e.List, packages, openFrom(e.Files))
	}
	if err != nil {
		t.Error(err)
	}
}

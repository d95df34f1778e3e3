package apt_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

// built returns the .buildinfo of a build of foo.
func built(at time.Time, path string, deb []byte, installed ...string) []byte {
	return fmt.Appendf(nil, `Format: 1.0
Source: foo (1.0-1)
Binary: foo
Architecture: amd64
Version: 1.0-1+b1
Binary-Only-Changes:
 foo (1.0-1+b1) sid; urgency=low, binary-only=yes
 .
   * Rebuild.
 .
  -- Builder <b@example.org>  %[1]s
Checksums-Sha256:
 %[2]v %[3]d foo_1.0-1+b1_amd64.deb
 %[2]v %[3]d foo-dbgsym_1.0-1+b1_amd64.deb
Build-Origin: Debian
Build-Architecture: amd64
Build-Date: %[1]s
Build-Path: %[4]s
Installed-Build-Depends:
 %[5]s
Environment:
 DEB_BUILD_OPTIONS="parallel=4 nocheck"
 LANG="C.UTF-8"
 LC_ALL="POSIX"
`, at.Format(time.RFC1123Z), attest.SHA256(deb), len(deb), path, strings.Join(installed, ",\n "))
}

// oldArchive has had another gcc and the source foo at some time. One package was gone shortly
// before, and another came a week later. Now it has none of them.
func oldArchive(t *testing.T, at time.Time) (a *apttest.Archive, deb []byte) {
	t.Helper()
	a = apttest.Stocked(t, "sid")
	a.Add(t, apttest.Package{Name: "early", Version: "1"})
	a.Publish(t, at.Add(-48*time.Hour))
	a.Snapshot(t, at.Add(-48*time.Hour))
	a.Clear()
	a.Add(t, apttest.Package{Name: "gcc", Version: "4:14.1.0-1"})
	a.Add(t, apttest.Package{Name: "make", Version: "4.4-1"})
	a.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-1"})
	_, deb = a.Add(t, apttest.Package{Name: "foo", Version: "1.0-1+b1", Source: "foo (1.0-1)"})
	a.Publish(t, at.Add(-time.Hour))
	a.Snapshot(t, at.Add(-time.Hour))
	a.Clear()
	a.Add(t, apttest.Package{Name: "late", Version: "1", Architecture: "all"})
	a.Publish(t, at.Add(7*24*time.Hour))
	a.Snapshot(t, at.Add(7*24*time.Hour))
	a.Clear()
	a.Add(t, apttest.Package{Name: "gcc", Version: "4:15.1.0-1"})
	a.Publish(t, time.Now())
	return a, deb
}

func TestABuildIsRepeatedWithItsOwnPackages(t *testing.T) {
	t.Parallel()
	at := time.Now().Add(-60 * 24 * time.Hour).Truncate(time.Second)
	a, deb := oldArchive(t, at)
	info := built(at, "/build/foo-aB3dE/foo-1.0", deb, "early (= 1)", "gcc (= 4:14.1.0-1)", "late (= 1)", "make (= 4.4-1)")
	plans, err := mustOpen(t, a).Plan(t.Context(), archive.Target{BuildInfo: info})
	if err != nil {
		t.Fatal(err)
	}
	p := plans[0]
	if diff := cmp.Diff([]string{"early 1", "fakeroot 1.37-1", "gcc 4:14.1.0-1", "late 1", "make 4.4-1"}, versions(p.List)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(map[string]string{
		"build": "any", "build_locale": "POSIX", "build_options": "nocheck", "build_path": "/build/foo-aB3dE/foo-1.0",
		"changelog_entry": `foo (1.0-1+b1) sid; urgency=low, binary-only=yes\n\n  * Rebuild.\n\n -- Builder <b@example.org>  ` + at.Format(time.RFC1123Z),
	}, p.Recipe.Parameters); diff != "" {
		t.Error(diff)
	}
	if len(p.Published) != 1 || p.Published[0].Name != "foo_1.0-1+b1_amd64.deb" {
		t.Errorf("published: %v", p.Published)
	}
	if err := p.List.Vouch([]policy.Archive{a.Policy}, openFrom(p.Files)); err != nil {
		t.Error(err)
	}
	// Rebuilders find each package in the snapshot that its index names.
	for _, pkg := range p.List.Packages {
		if p.List.Indexes[pkg.Index].Snapshot == "" {
			t.Errorf("%s is said to be on the mirrors", pkg)
		}
	}
	if dsc := p.Recipe.Sources[slices.IndexFunc(p.Recipe.Sources, func(s attest.Source) bool { return s.Name == "foo_1.0-1.dsc" })]; !strings.Contains(dsc.URLs[0], "/snapshots/") {
		t.Errorf("source from %v", dsc.URLs)
	}
}

func TestWhatABuildHasUsedAndNoArchiveHasIsNamed(t *testing.T) {
	t.Parallel()
	at := time.Now().Add(-60 * 24 * time.Hour).Truncate(time.Second)
	a, deb := oldArchive(t, at)
	rebuild := func(data []byte) error {
		_, err := mustOpen(t, a).Plan(t.Context(), archive.Target{BuildInfo: data})
		return err
	}
	wantError := func(err error, why string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("got %v, want …%s…", err, why)
		}
	}
	wantError(rebuild(built(at, "", deb, "gcc (= 4:14.1.0-2)", "make (= 4.4-1)")), "archive sid has no gcc (= 4:14.1.0-2), and it is not in any snapshot")
	wantError(rebuild(built(at, "", []byte("another"), "gcc (= 4:14.1.0-1)")), "describes a build that was not published")
	a.Policy.Snapshots = ""
	wantError(rebuild(built(at, "", deb, "gcc (= 4:15.1.0-1)")), "no source foo 1.0-1, and the policy names no snapshots")
}

func TestFilesThatDescribeNoBuildAreRefused(t *testing.T) {
	t.Parallel()
	good := string(built(time.Now(), "/build/x", nil, "gcc (= 1)"))
	for name, c := range map[string]struct{ text, why string }{
		"no .buildinfo":  {"Source: foo\n", "it has no field Version"},
		"a source alone": {strings.Replace(good, "Architecture: amd64", "Architecture: source", 1), "a source-only build"},
		"no exact":       {strings.Replace(good, "gcc (= 1)", "gcc", 1), "gcc has no exact version"},
		"no date":        {strings.Replace(good, "Build-Date: ", "Build-Date: on ", 1), "field Build-Date"},
		"a long entry":   {strings.Replace(good, "* Rebuild.", strings.Repeat("x", 5000), 1), "at most 4096 allowed"},
		"no digests":     {strings.Replace(good, "Checksums-Sha256", "Checksums-Md5", 1), "it lists no files"},
		"many packages":  {strings.Replace(good, "gcc (= 1)", strings.Repeat("gcc (= 1), ", 4096)+"make (= 1)", 1), "4097 packages"},
		"too long":       {good + strings.Repeat("#", apt.MaxBuildInfo), "is too large"},
	} {
		if _, err := apt.ReadBuildInfo([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, want …%s…", name, err, c.why)
		}
	}
	if _, err := apt.ReadBuildInfo([]byte(good)); err != nil {
		t.Error(err)
	}
}

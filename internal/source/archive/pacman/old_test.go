package pacman_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var buildTime = time.Unix(1_700_000_000, 0)

// serveArchive names the fixture's Arch Linux Archive in the policy. The Internet Archive
// has no packages.
func (s *archiveFixture) serveArchive(t *testing.T) {
	t.Helper()
	s.Archives[0].Snapshots = s.ServeArchive(http.NotFound)
}

// rebuildersFind downloads the packages of a list from where rebuilders look.
func (s *archiveFixture) rebuildersFind(t *testing.T, list buildenv.List) {
	t.Helper()
	for _, p := range list.Packages {
		seen, _ := time.Parse(buildenv.SnapshotForm, list.Indexes[p.Index].Snapshot) // zero for none
		urls := archive.Places(s.Archives[0], list.Architecture, p.Path, seen)
		if err := (fetch.Client{OpenFile: os.Open}).Save(t.Context(), urls, p.File, filepath.Join(t.TempDir(), "package")); err != nil {
			t.Errorf("%v: %v", p, err)
		}
	}
}

func TestAnOldVersionIsClaimedFromTheArchLinuxArchive(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	s.serveArchive(t)
	s.Archive.Release = "core-testing" // which the policy does not name
	s.Retire(s.Pack("GCC", "14-1", "x86_64"), buildTime)
	s.Archive.Release = "core"
	s.Base = "sesame"
	built := pacmantest.Text(".BUILDINFO", pacmantest.BuildInfo("GCC-14-1-x86_64", "filesystem-2026-1-any"))
	s.List(s.Pack("sesame", "1:3.0-1", "x86_64"), s.Pack("sesame-doc", "1:3.0-1", "any"))
	s.Retire(s.Pack("sesame", "1:2.0-1", "x86_64", built), buildTime)
	s.Retire(s.Pack("sesame-doc", "1:2.0-1", "any", built), buildTime)
	s.writeSrcInfo(t, "pkgname = sesame-doc", "pkgname = sesame-unpublished")
	var warnings string
	s.Warn = func(message string) { warnings += message }
	claims := func(name string, want ...string) {
		t.Helper()
		plan, err := s.plan(t, archive.Target{Name: name, Version: "1:2.0-1"})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range plan.Published {
			got = append(got, f.Name)
		}
		if diff := cmp.Diff(want, got); diff != "" || !strings.Contains(warnings, "sesame-unpublished") {
			t.Errorf("%s (-want +got):\n%s\nwarnings: %s", name, diff, warnings)
		}
		s.rebuildersFind(t, plan.List)
	}
	const program, manual = "sesame-1:2.0-1-x86_64.pkg.tar.zst", "sesame-doc-1:2.0-1-any.pkg.tar.zst"
	claims("sesame", program, manual)
	claims("sesame-doc", program, manual)

	if err := errors.Join(os.RemoveAll(filepath.Join(s.Dir, pacmantest.ArchiveDir, "packages/s/sesame")), os.RemoveAll(filepath.Join(s.Dir, pacmantest.ArchiveDir, "repos"))); err != nil {
		t.Fatal(err)
	}
	if _, err := s.plan(t, archive.Target{Name: "sesame-doc", Version: "1:2.0-1"}); err == nil || !strings.Contains(err.Error(), "required for the comparison: package sesame:") {
		t.Errorf("one of the published packages is nowhere: %v", err)
	}
	later := t.TempDir() // the PKGBUILD no longer makes the package sesame
	pacmantest.New(t, later).List(s.Pack("sesame-doc", "1:3.0-1", "any"))
	if err := os.WriteFile(filepath.Join(s.Dir, "core.db"), testkit.Must(os.ReadFile(filepath.Join(later, "core.db"))), 0o644); err != nil {
		t.Fatal(err)
	}
	claims("sesame", manual) // by the name of its PKGBUILD
	if _, err := s.plan(t, archive.Target{Name: "sesame", Version: "1:1.0-1"}); err == nil || !strings.Contains(err.Error(), "package sesame 1:1.0-1: no archive") {
		t.Errorf("a version that nobody has: %v", err)
	}
	for version, architecture := range map[string]string{"1:1.0-1": "x86_64", "1:0.9-1": "aarch64"} {
		other := s.Retire(s.Pack("sesame", version, architecture, built), buildTime)
		renamed := filepath.Join(s.Dir, "sesame-1:0.9-1-x86_64.pkg.tar.zst")
		if err := errors.Join(os.Rename(other, renamed), os.Rename(other+".sig", renamed+".sig")); err != nil {
			t.Fatal(err)
		}
		_, err := s.plan(t, archive.Target{Name: "sesame", Version: "1:0.9-1", Architecture: "x86_64"})
		if err == nil || !strings.Contains(err.Error(), "its file is sesame "+version+" "+architecture) {
			t.Errorf("%s for %s under another name: %v", version, architecture, err)
		}
	}
}

func TestAVersionThatArchStillHasNeedsNoInternetArchive(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	s.Archives[0].Snapshots = s.ServeArchive(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	s.Base = "sesame"
	built := pacmantest.Text(".BUILDINFO", pacmantest.BuildInfo("GCC-14-1-x86_64"))
	s.List(s.Pack("sesame", "1:3.0-1", "x86_64"), s.Pack("sesame-doc", "1:3.0-1", "any"))
	s.Retire(s.Pack("GCC", "14-1", "x86_64"), buildTime)
	s.Retire(s.Pack("sesame", "1:2.0-1", "x86_64", built), buildTime)
	s.Retire(s.Pack("sesame-doc", "1:2.0-1", "any", built), buildTime)
	s.writeSrcInfo(t, "pkgname = sesame-doc")
	for _, name := range []string{"sesame", "sesame-doc"} {
		plan, err := s.plan(t, archive.Target{Name: name, Version: "1:2.0-1"})
		testkit.Check(t, err)
		if len(plan.Published) != 2 {
			t.Errorf("%s: got %v, want both packages", name, plan.Published)
		}
		s.rebuildersFind(t, plan.List)
	}
}

func TestDependenciesAreFoundInTheSnapshotsAroundTheBuild(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	s.serveArchive(t)
	var installed []packaging.InstalledPackage
	for name, days := range map[string]int{"before": -1, "listed": 0, "later": 1} {
		file := s.Retire(s.Pack(name, "1-1", "any"), buildTime.AddDate(0, 0, days))
		installed = append(installed, packaging.InstalledPackage{Name: name, Version: "1-1", Architecture: "any"})
		if days == 0 {
			pacmantest.New(t, filepath.Dir(file)).List(file)
		}
	}
	if err := os.RemoveAll(filepath.Join(s.Dir, pacmantest.ArchiveDir, "packages")); err != nil {
		t.Fatal(err)
	}
	list, err := s.open(t).Environment(t.Context(), "x86_64", installed, buildTime)
	if err != nil {
		t.Fatal(err)
	}
	s.rebuildersFind(t, list)
	if downloaded, _ := filepath.Glob(filepath.Join(s.Cache, "packages", "listed*")); downloaded != nil {
		t.Errorf("the snapshot's database has the digest of %v", downloaded)
	}
}

func TestAPackageBelongsToAnArchiveThatPermitsItsKey(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	foreign := s.Archives[0]
	foreign.Name, foreign.Keys = "foreign", []string{strings.Repeat("A", 40)}
	s.Archives = append(s.Archives, s.Archives[0])
	s.Archives[0] = foreign
	plan, err := s.plan(t, sesame)
	if diff := cmp.Diff([]buildenv.Index{{Archive: "core"}}, plan.List.Indexes); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	s.Archives[1].URLs = []string{"file://" + t.TempDir()}
	if _, err := s.plan(t, sesame); err == nil || !strings.Contains(err.Error(), "archive foreign") || !strings.Contains(err.Error(), s.Archive.Keys[0]) {
		t.Errorf("got %v, want the archive and the key", err)
	}
}

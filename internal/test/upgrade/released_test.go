// Package upgrade_test runs today's code on what released versions stored.
package upgrade_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/mod/zip"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestReleasedVersionsAreSortedFromTheOldestToTheNewest(t *testing.T) {
	t.Parallel()
	var names []string
	for _, then := range allReleased(t) {
		names = append(names, filepath.Base(then.dir))
	}
	// The names of the third and the fourth version sort the other way round.
	want := []string{"39ce7ac", "871aa3f", "c581744a", "c276df5c"}
	if !slices.Equal(names[:len(want)], want) {
		t.Errorf("the versions are %q, want %q first", names, want)
	}
}

// The script record reads the commands from the programs' help, and misses them if the help gets another layout.
func TestEachReleasedVersionHasRecordedAsManyFlagsAsTheVersionBefore(t *testing.T) {
	t.Parallel()
	before := 0
	for _, then := range allReleased(t) {
		lines := bytes.Count(then.read(t, "cli.txt"), []byte("\n"))
		if lines < before {
			t.Errorf("%s has %d commands and flags, want at least %d", then.dir, lines, before)
		}
		before = lines
	}
}

func TestUsersOfTheModuleDoNotDownloadTheReleasedVersions(t *testing.T) {
	t.Parallel()
	files, err := zip.CheckDir(testkit.Path("internal/test/testdata"))
	testkit.Check(t, err)
	for _, name := range files.Valid {
		if strings.Contains(name, "/testdata/released/") {
			t.Fatalf("the module contains %s", name)
		}
	}
}

// released is what an installation of a released version stored: a directory
// below testdata/released, whose README explains the files.
type released struct {
	dir       string
	committed time.Time
	releases  []storedRelease
}

// storedRelease is a line of releases.txt.
type storedRelease struct {
	id                     attest.Digest
	state, source, version string
	votes                  []string // as they are shown, by the rebuilder's name
}

// releasesFile lists the releases of the first installation, which has three rebuilders. That
// installation has no directory of its own.
const releasesFile = "releases.txt"

// eachReleased runs a test on each recording of the first installation in this tier, in parallel.
func eachReleased(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, releasedWith(t, releasesFile), test)
}

// eachLaterReleased is [eachReleased] without the first version.
func eachLaterReleased(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, slices.DeleteFunc(releasedWith(t, releasesFile), released.first), test)
}

// eachWith is [eachReleased] for a further installation, such as "suites".
func eachWith(t *testing.T, installation string, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, releasedWith(t, installation), func(t *testing.T, then released) {
		test(t, released{dir: filepath.Join(then.dir, installation)})
	})
}

// has reports whether the recording has a file or directory. A version records only the
// installations whose stored form it has changed.
func (r released) has(name string) bool { return osfile.Exists(filepath.Join(r.dir, name)) }

// early reports whether this is one of the first two versions. They had no releases from Git tags,
// approvals, revocation certificates, backups or signed lists of files for pacman.
func (r released) early() bool { return r.first() || filepath.Base(r.dir) == "871aa3f" }

// first reports whether this is the first version, which had no init, no
// repository indexes and no import.
func (r released) first() bool { return filepath.Base(r.dir) == "39ce7ac" }

func runOn(t *testing.T, versions []released, test func(t *testing.T, then released)) {
	t.Helper()
	if len(versions) == 0 {
		t.Fatal("no released version")
	}
	for _, then := range versions {
		t.Run(filepath.Base(then.dir), func(t *testing.T) {
			t.Parallel()
			test(t, then)
		})
	}
}

// releasedWith returns the versions that have recorded a file or directory, and that the running
// tier tests. Starting an installation is slow, so make test-e2e takes only the first version and
// the newest recording, however many versions there are.
func releasedWith(t *testing.T, name string) []released {
	t.Helper()
	recorded := slices.DeleteFunc(allReleased(t), func(r released) bool { return !r.has(name) })
	var tested []released
	for i, then := range recorded {
		newest := i == len(recorded)-1
		if !onlyOldestAndNewest || then.first() || newest {
			tested = append(tested, then)
		}
	}
	return tested
}

// allReleased returns all released versions, the oldest first.
func allReleased(t *testing.T) (all []released) {
	t.Helper()
	sources, err := filepath.Glob("../testdata/released/*/source.tar.gz")
	testkit.Check(t, err)
	for _, source := range sources {
		then := released{dir: filepath.Dir(source)}
		then.committed = commitTime(t, then.read(t, "source.tar.gz"))
		if then.has(releasesFile) {
			then.releases = parseReleases(t, then.read(t, releasesFile))
		}
		all = append(all, then)
	}
	if len(all) == 0 {
		t.Fatal("no released version")
	}
	slices.SortFunc(all, func(a, b released) int { return a.committed.Compare(b.committed) })
	return all
}

func parseReleases(t *testing.T, list []byte) (releases []storedRelease) {
	t.Helper()
	for line := range strings.Lines(string(list)) {
		words := strings.Fields(line)
		id, err := attest.ParseDigest(words[0])
		testkit.Check(t, err)
		releases = append(releases, storedRelease{id, words[1], words[2], words[3], words[4:]})
	}
	return releases
}

// commitTime returns the time of the commit that git archive has packed. Git gives that time to every file.
func commitTime(t *testing.T, archive []byte) time.Time {
	t.Helper()
	unzipped, err := gzip.NewReader(bytes.NewReader(archive))
	testkit.Check(t, err)
	files := tar.NewReader(unzipped)
	for {
		header, err := files.Next()
		testkit.Check(t, err)
		if header.Typeflag == tar.TypeReg {
			return header.ModTime
		}
	}
}

func (r released) read(t *testing.T, name string) []byte {
	t.Helper()
	return contentOf(t, r.dir, name)
}

func contentOf(t *testing.T, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	testkit.Check(t, err)
	return data
}

// unpack unpacks one of its archives into a directory.
func (r released) unpack(t *testing.T, archive, dir string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "tar", "-xpzf", filepath.Join(r.dir, archive), "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpacking: %v\n%s", err, out)
	}
}

// evidence returns the bundle of a signed release.
func (r released) evidence(t *testing.T, release attest.Digest) []byte {
	t.Helper()
	return r.read(t, "evidence/"+release.String()+".evidence.json")
}

// Package upgrade_test runs today's code on what released versions stored.
package upgrade_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/mod/zip"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// recordings lists the recorded versions, the oldest first, with the installations that each has
// recorded. Never remove one: its stored data must open in every later version.
var recordings = []struct {
	commit        string
	installations []string
}{
	{"39ce7ac", []string{releasesFile, "monitor"}},
	{"871aa3f", []string{releasesFile, "monitor", "init"}},
	{"c581744a", []string{releasesFile, "monitor", "init", "suites"}},
	{"c276df5c", []string{releasesFile, "monitor", "init", "suites", "machines"}},
	{"db5da784", []string{releasesFile, "monitor", "init", "suites", "machines", "queue"}},
	{"16f3d68d", []string{"monitor", "rollback"}},
	{"bdad4b2e", []string{"monitor", "quickstart"}},
	{"35ac18e54", []string{"monitor", "quickstart"}},
}

const recordingsDir = "../testdata/released"

// supported is the version whose programs must keep working. Only it has its source and its
// interfaces recorded.
var supported = released{dir: filepath.Join(recordingsDir, "35ac18e54")}

func TestEveryRecordingIsListedAndExists(t *testing.T) {
	t.Parallel()
	var listed, found []string
	for _, r := range recordings {
		for _, name := range r.installations {
			listed = append(listed, path.Join(r.commit, name))
		}
	}
	// Each installation has a database, or is a monitor's state.
	for _, pattern := range []string{"*/database.sql.gz", "*/*/database.sql.gz", "*/monitor/state.json"} {
		for _, file := range testkit.Must(fs.Glob(os.DirFS(recordingsDir), pattern)) {
			dir := path.Dir(file)
			if path.Dir(dir) == "." {
				dir = path.Join(dir, releasesFile)
			}
			found = append(found, dir)
		}
	}
	slices.Sort(listed)
	slices.Sort(found)
	if diff := cmp.Diff(listed, found); diff != "" {
		t.Errorf("restore what is missing, and add what is new to recordings (-listed +found):\n%s", diff)
	}
}

func TestEveryRecordedInstallationHasATest(t *testing.T) {
	t.Parallel()
	var tests strings.Builder
	for _, file := range testkit.Must(filepath.Glob("*_test.go")) {
		tests.WriteString(string(contentOf(t, ".", file)))
	}
	for _, r := range recordings {
		for _, name := range r.installations {
			if name != releasesFile && !strings.Contains(tests.String(), `With(t, "`+name+`"`) {
				t.Errorf("no test uses %s of %s; write one with eachWith", name, r.commit)
			}
		}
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
	dir      string
	releases []storedRelease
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

// releasedWith returns the versions that have recorded an installation, and that the running
// tier tests. Starting an installation is slow, so make test-e2e takes only the first version and
// the newest recording, however many versions there are.
func releasedWith(t *testing.T, installation string) []released {
	t.Helper()
	recorded := allWith(t, installation)
	var tested []released
	for i, then := range recorded {
		newest := i == len(recorded)-1
		if !onlyOldestAndNewest || then.first() || newest {
			tested = append(tested, then)
		}
	}
	return tested
}

// allWith returns all versions that have recorded an installation, the oldest first. A version
// records only the installations whose stored form it has changed.
func allWith(t *testing.T, installation string) (all []released) {
	t.Helper()
	for _, r := range recordings {
		if !slices.Contains(r.installations, installation) {
			continue
		}
		then := released{dir: filepath.Join(recordingsDir, r.commit)}
		if installation == releasesFile {
			then.releases = parseReleases(t, then.read(t, releasesFile))
		}
		all = append(all, then)
	}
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

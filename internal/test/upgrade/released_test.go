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

	"github.com/reprosign/reprosign/attest"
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

// eachReleased runs a test on what each released version of this tier stored, in parallel.
func eachReleased(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, releasedOfTier(t), test)
}

// eachLaterReleased is [eachReleased] without the first version.
func eachLaterReleased(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, slices.DeleteFunc(releasedOfTier(t), released.first), test)
}

// eachWithSuites runs a test on the directory suites of the versions that have one.
func eachWithSuites(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, slices.DeleteFunc(releasedOfTier(t), released.early), func(t *testing.T, then released) {
		test(t, then.part("suites"))
	})
}

// eachWithMachines runs a test on the directory machines of the versions that have one.
func eachWithMachines(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, slices.DeleteFunc(releasedOfTier(t), released.beforeMachines), func(t *testing.T, then released) {
		test(t, then.part("machines"))
	})
}

// eachWithQueue runs a test on the directory queue of the versions that have one.
func eachWithQueue(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, slices.DeleteFunc(releasedOfTier(t), released.beforeQueue), func(t *testing.T, then released) {
		test(t, then.part("queue"))
	})
}

// part returns a further installation of the version.
func (r released) part(name string) released { return released{dir: filepath.Join(r.dir, name)} }

// beforeQueue reports whether this is one of the first four versions. They had no queue, no
// exemptions by name, no confirmed builds and no signed backups.
func (r released) beforeQueue() bool { return r.beforeMachines() || filepath.Base(r.dir) == "c276df5c" }

// beforeMachines reports whether this is one of the first three versions. They had no signers
// that join, no lock files, no evidence in repositories and no checks at install time.
func (r released) beforeMachines() bool { return r.early() || filepath.Base(r.dir) == "c581744a" }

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

// releasedOfTier returns the versions that the running tier tests. Starting an installation is
// slow, so make test-e2e takes the same time however many versions there are.
func releasedOfTier(t *testing.T) []released {
	t.Helper()
	all := allReleased(t)
	if onlyOldestAndNewest {
		return []released{all[0], all[len(all)-1]}
	}
	return all
}

// allReleased returns all released versions, the oldest first.
func allReleased(t *testing.T) (all []released) {
	t.Helper()
	lists, err := filepath.Glob("../testdata/released/*/releases.txt")
	testkit.Check(t, err)
	for _, list := range lists {
		then := released{dir: filepath.Dir(list)}
		then.committed = commitTime(t, then.read(t, "source.tar.gz"))
		for line := range strings.Lines(string(then.read(t, "releases.txt"))) {
			words := strings.Fields(line)
			id, err := attest.ParseDigest(words[0])
			testkit.Check(t, err)
			then.releases = append(then.releases, storedRelease{id, words[1], words[2], words[3], words[4:]})
		}
		all = append(all, then)
	}
	if len(all) == 0 {
		t.Fatal("no released version")
	}
	slices.SortFunc(all, func(a, b released) int { return a.committed.Compare(b.committed) })
	return all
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

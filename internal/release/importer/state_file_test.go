package importer

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
)

func TestTheFilesOfEarlierVersionsAreRead(t *testing.T) {
	t.Parallel()
	path, release := filepath.Join(t.TempDir(), "state"), attest.SHA256(nil)
	withTry := release.String() + ` "foo" "1.0-1" "any" "" "with its tests"` + "\n"
	if err := errors.Join(
		os.WriteFile(path, []byte("both 1\nhalf 1+b1 any\ntorn"), 0o600), os.WriteFile(path+".open", []byte(release.String()+"\n"+withTry), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	m, fresh, err := openStateFile(path)
	if err != nil || fresh {
		t.Fatalf("fresh %v, %v", fresh, err)
	}
	defer m.Close()
	for name, want := range map[string]bool{"both 1 ": true, "half 1 +b1": false, "torn  ": false} {
		part := strings.Split(name, " ")
		s := source{Available: archive.Available{Name: part[0], Version: part[1], Rebuild: part[2]}}
		if got := m.hasBuild(s, archive.Independent); got != want {
			t.Errorf("%s: remembered %v, want %v", name, got, want)
		}
	}

	open, err := m.openReleases()
	try := archive.Try{Name: "foo", Version: "1.0-1", Build: archive.Build{Packages: archive.Dependent, Way: archive.WithTests}}
	if diff := cmp.Diff([]submit.Submitted{{Release: release}, {Release: release, Try: try}}, open); err != nil || diff != "" {
		t.Fatalf("%v (-want +got):\n%s", err, diff)
	}
	if err := m.setOpenReleases(open[1:]); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path + ".open"); err != nil || string(got) != withTry {
		t.Errorf("written as %q, %v", got, err)
	}
}

func TestAFirstRunCountsOnlyOnceItIsComplete(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]bool{
		"":                                       true,
		markStarting + "\nfoo 1 any\n":           true,
		markStarting + "\nfoo 1 any\nbar 1":      true,
		markStarting + "\n" + markStarted + "\n": false,
	} {
		path := filepath.Join(t.TempDir(), "state")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the first opening ends a torn line
			m, fresh, err := openStateFile(path)
			if err != nil {
				t.Fatal(err)
			}
			torn := m.hasBuild(source{Available: archive.Available{Name: "bar", Version: "1"}}, archive.Dependent)
			if err := m.Close(); err != nil || fresh != want || torn {
				t.Errorf("%q: fresh %v, the torn line counts: %v, %v", content, fresh, torn, err)
			}
		}
	}
}

func TestOneBuildOfAReplacedVersionDoesNotCountForBoth(t *testing.T) {
	t.Parallel()
	m, _, err := openStateFile(filepath.Join(t.TempDir(), "state"))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	replaced := source{Available: archive.Available{Name: "foo", Version: "1"}, from: &apt.Catalog{}}
	if err := m.addPart(replaced, archive.Dependent); err != nil || m.has(replaced) {
		t.Errorf("an interrupted run has lost the second build: %v", err)
	}
	if err := m.add(replaced, archive.Dependent, archive.Independent); err != nil || !m.has(replaced) {
		t.Errorf("it is requested again: %v", err)
	}
}

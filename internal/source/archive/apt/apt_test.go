package apt_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

func TestAnIndexOlderThanOneSeenBeforeIsRefused(t *testing.T) {
	t.Parallel()
	a, cache := apttest.Stocked(t, "trixie"), t.TempDir()
	now := time.Now()
	for _, c := range []struct {
		date time.Time
		why  string
	}{{now.Add(-time.Hour), ""}, {now, ""}, {now.Add(-time.Minute), "which was read before"}, {now, ""}} {
		a.Publish(t, c.date)
		_, err := open(t, cache, a)
		if c.why == "" && err != nil || c.why != "" && (err == nil || !strings.Contains(err.Error(), c.why)) {
			t.Errorf("index of %v: got %v, want …%s…", c.date, err, c.why)
		}
	}
}

func TestArchivesThatCannotBeTrustedAreRefused(t *testing.T) {
	t.Parallel()
	other := apttest.New(t, "other")
	for name, c := range map[string]struct {
		change func(a *apttest.Archive)
		why    string
	}{
		"expired":         {func(a *apttest.Archive) { a.ValidUntil = time.Now().Add(-time.Minute) }, "the index expired at"},
		"unknown key":     {func(a *apttest.Archive) { a.Keyring = other.Keyring }, "none of its keys is in the keyring"},
		"another's index": {func(a *apttest.Archive) { a.Policy.Keys = other.Policy.Keys; a.Keyring = other.Keyring }, "no permitted key has signed this"},
		"another release": {func(a *apttest.Archive) {
			if err := os.Symlink("trixie", filepath.Join(a.Dir, "dists/sid")); err != nil {
				t.Error(err)
			}
			a.Policy.Release = "sid"
		}, "it is the index of release trixie"},
	} {
		a := apttest.Stocked(t, "trixie")
		a.Publish(t, time.Now())
		c.change(a)
		if name == "expired" {
			a.Publish(t, time.Now())
		}
		if _, err := open(t, t.TempDir(), a); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, want …%s…", name, err, c.why)
		}
	}
}

// Mirrors replace lists between two requests. Those with lists by digest still have the old ones.
func TestAnArchiveThatChangesMeanwhileIsRead(t *testing.T) {
	t.Parallel()
	for _, byHash := range []bool{true, false} {
		a := apttest.Stocked(t, "trixie")
		a.ByHash = byHash
		a.Publish(t, time.Now().Add(-time.Hour))
		// The lists are requested at the same time, and each request must wait for the change.
		change := sync.OnceFunc(func() {
			a.Add(t, apttest.Package{Name: "new", Version: "1"})
			a.AddSource(t, apttest.Source{Name: "new", Version: "1"})
			a.Publish(t, time.Now())
		})
		var indexes atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/InRelease") {
				indexes.Add(1)
			} else {
				change()
			}
			a.ServeHTTP(w, r)
		}))
		defer server.Close()
		a.Policy.URLs = []string{server.URL}
		_, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "new"})
		if isNew := err == nil; isNew == byHash || (indexes.Load() == 1) != byHash {
			t.Errorf("lists by digest %v: read %d indexes, then %v", byHash, indexes.Load(), err)
		}
	}
}

func TestAnotherMirrorIsUsedIfOneFails(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.Publish(t, time.Now())
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	a.Policy.URLs = append([]string{broken.URL, "file://" + filepath.Join(a.Dir, "missing")}, "file://"+a.Dir)
	mustOpen(t, a)
}

// Debian's security archive has no other form than xz.
func TestListsMayBePackedInEveryWayThatAptReads(t *testing.T) {
	t.Parallel()
	for ending, program := range map[string]string{".xz": "xz", ".lzma": "lzma", ".lz4": "lz4", ".bz2": "bzip2", ".zst": "zstd"} {
		a := apttest.Stocked(t, "trixie")
		a.AddSource(t, apttest.Source{Name: "make", Version: "4.4-1"})
		a.Ending, a.Pack = ending, func(tb testing.TB, list []byte) []byte {
			tb.Helper()
			cmd := exec.CommandContext(t.Context(), program, "-1", "-c")
			cmd.Stdin = bytes.NewReader(list)
			packed, err := cmd.Output()
			if err != nil {
				tb.Fatalf("packing with %s: %v; run make setup", program, err)
			}
			return packed
		}
		a.ByHash = false
		a.Publish(t, time.Now())
		if err := os.Remove(filepath.Join(a.Dir, "dists/trixie/main/source/Sources")); err != nil {
			t.Fatal(err)
		}
		if _, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "make"}); err != nil {
			t.Errorf("%s: %v", ending, err)
		}
	}
}

func TestIrregularEntriesAreLeftOut(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.AddSource(t, apttest.Source{Name: "make", Version: "4.4-1", Fields: "build-depends : helper \n"})
	a.Add(t, apttest.Package{Name: "helper", Version: "1", Fields: "Homepage: \r\n"})
	a.Add(t, apttest.Package{Name: "Helper", Version: "2"})
	a.Add(t, apttest.Package{Name: "--root=x", Version: "1", Fields: "Essential: yes\n"})
	a.AddSource(t, apttest.Source{Name: "-rf", Version: "1"})
	a.Publish(t, time.Now())
	catalog := mustOpen(t, a)
	if source, found := catalog.Find("-rf", ""); found {
		t.Errorf("found %v", source)
	}
	plans, err := catalog.Plan(t.Context(), archive.Target{Name: "make"})
	if err != nil {
		t.Fatal(err)
	}
	environment := plans[0]
	if got := fmt.Sprint(environment.List.Packages); !strings.Contains(got, "helper 1 amd64") || strings.Contains(got, "--root") {
		t.Errorf("installed are %s", got)
	}
	if err := environment.List.Vouch([]policy.Archive{a.Policy}, openFrom(environment.Files)); err != nil {
		t.Error(err)
	}
}

func TestMirrorsMayLeaveOutTheInstaller(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.AddSource(t, apttest.Source{Name: "make", Version: "4.4-1", Fields: "Package-List:\n make-udeb udeb debian-installer optional arch=any\n"})
	a.Add(t, apttest.Package{Name: "make-udeb", Version: "4.4-1", Source: "make", Installer: true})
	a.Publish(t, time.Now())
	if err := os.RemoveAll(filepath.Join(a.Dir, "dists/trixie/main/debian-installer")); err != nil {
		t.Fatal(err)
	}
	var warnings []string
	c := apttest.Config(t.TempDir(), a)
	c.Warn = func(message string) { warnings = append(warnings, message) }
	catalog, err := apt.Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if len(warnings) != 0 {
		t.Errorf("warnings before a source needs the list: %q", warnings)
	}
	plans, err := catalog.Plan(t.Context(), archive.Target{Name: "make"})
	if err != nil || len(plans[0].Published) != 1 {
		t.Errorf("got %v, %v", plans, err)
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "main/debian-installer/") {
		t.Errorf("nothing is said of it: %q", warnings)
	}
}

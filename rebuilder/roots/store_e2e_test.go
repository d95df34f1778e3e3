//go:build e2e

package roots_test

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func TestE2EAnArchiveThatThePolicyDropsNoLongerVouches(t *testing.T) {
	t.Parallel()
	a, box := newTestArchive(t, nil), newSandbox(t)
	s := openStore(t, a.config(t, box))
	build(t, box, s, a, "true")
	a.rules.Keys = []string{strings.Repeat("A", 40)}
	if _, err := s.Root(t.Context(), a.wanted(), io.Discard); !errors.Is(err, buildenv.ErrUnvouched) {
		t.Errorf("after the policy dropped the archive's key: %v", err)
	}
}

func TestE2EPeersHaveWhatTheArchiveRemoved(t *testing.T) {
	t.Parallel()
	a, box := newTestArchive(t, nil), newSandbox(t)
	first := openStore(t, a.config(t, box))
	build(t, box, first, a, "true")
	peer := httptest.NewServer(first)
	defer peer.Close()
	testkit.Check(t, os.RemoveAll(filepath.Join(a.dir, "pool")))
	config := a.config(t, box)
	config.Peers = []string{peer.URL}
	build(t, box, openStore(t, config), a, "true")
}

func TestE2ESnapshotsHaveWhatTheArchiveRemoved(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, nil)
	// The first snapshot that has the package was taken a day after its index.
	snapshot := filepath.Join(a.dir, "old", a.date.Add(24*time.Hour).UTC().Format(buildenv.SnapshotForm))
	testkit.Check(t, errors.Join(os.MkdirAll(snapshot, 0o755), os.Rename(filepath.Join(a.dir, "pool"), filepath.Join(snapshot, "pool"))))
	box := newSandbox(t)
	a.rules.Snapshots = a.rules.URLs[0] + "/other"
	if err := refusal(t, a, a.config(t, box)); !errors.Is(err, roots.ErrFetch) || !strings.Contains(err.Error(), "and no snapshot") {
		t.Errorf("with snapshots that lack it: %v", err)
	}
	a.rules.Snapshots = a.rules.URLs[0] + "/old"
	build(t, box, openStore(t, a.config(t, box)), a, "true")
}

func TestE2EWhatWasNotUsedForLongGoesFirst(t *testing.T) {
	t.Parallel()
	box := newSandbox(t)
	one, two := newTestArchive(t, map[string]content{"one": {"one": "1"}}), newTestArchive(t, map[string]content{"two": {"two": "2"}})
	config := one.config(t, box)
	maps.Copy(one.indexes, two.indexes)
	config.Roots, config.Limit = 1, one.list.Packages[0].Size+1 // the basic system, and nothing else
	s := openStore(t, config)
	build(t, box, s, one, "true")
	build(t, box, s, two, "true")
	if got := namesIn(t, config.Dir, "roots"); len(got) != 4 || !slices.Contains(got, attest.SHA256(two.data).String()) {
		t.Errorf("kept %q, want the second list's root directory and its base, with their marks", got)
	}
	if size := sizeOfPackages(t, config); size > config.Limit {
		t.Errorf("%d bytes of packages are kept, the limit is %d", size, config.Limit)
	}
}

func sizeOfPackages(t *testing.T, config roots.Config) (size int64) {
	t.Helper()
	for _, name := range namesIn(t, config.Dir, "packages") {
		info, err := os.Stat(filepath.Join(config.Dir, "packages", name))
		testkit.Check(t, err)
		size += info.Size()
	}
	return size
}

func TestE2EPackagesStayAsLongAsTheirSuiteSays(t *testing.T) {
	t.Parallel()
	box := newSandbox(t)
	kept, later := newTestArchive(t, map[string]content{"kept": {}}), newTestArchive(t, map[string]content{"later": {}})
	maps.Copy(kept.indexes, later.indexes)
	config, wanted := kept.config(t, box), kept.wanted()
	wanted.Keep = time.Hour
	s := openStore(t, config)
	root, err := s.Root(t.Context(), wanted, io.Discard)
	testkit.Check(t, err)
	root.Release()
	testkit.Check(t, s.Close())
	want := namesIn(t, config.Dir, "packages")
	config.Limit = sizeOfPackages(t, config)
	build(t, box, openStore(t, config), later, "true")
	if got := namesIn(t, config.Dir, "packages"); !slices.Equal(got, want) {
		t.Errorf("kept %q, want %q", got, want)
	}
}

func TestE2EWhatAPowerFailureCutOffIsNotUsed(t *testing.T) {
	t.Parallel()
	a, box := newTestArchive(t, map[string]content{"tool": {"usr/tool": "whole"}}), newSandbox(t)
	config := a.config(t, box)
	s := openStore(t, config)
	build(t, box, s, a, "true")
	root := filepath.Join(config.Dir, "roots", attest.SHA256(a.data).String())
	mark, err := os.ReadFile(root + ".vouched")
	testkit.Check(t, err)
	mark = bytes.Replace(mark, []byte(`"boot":"`), []byte(`"boot":"another `), 1)
	if err := errors.Join(
		s.Close(), os.WriteFile(root+".vouched", mark, 0o600), sandbox.RemoveRoot(t.Context(), filepath.Join(root, "usr/tool")),
		os.Truncate(filepath.Join(config.Dir, "packages", a.list.Packages[1].SHA256.String()), 1),
	); err != nil {
		t.Fatal(err)
	}
	if got := build(t, box, openStore(t, config), a, "cat /usr/tool"); got != "whole" {
		t.Errorf("the file holds %q", got)
	}
}

func TestE2EAListMustHaveWhatTheSourceRequiresAlsoIfItIsInstalled(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, map[string]content{"tool": {"control": "Depends: library\n"}, "library": {}})
	s, w := openStore(t, a.config(t, newSandbox(t))), a.wanted()
	w.Packages = []string{"tool"}
	root, err := s.Root(t.Context(), w, io.Discard)
	testkit.Check(t, err)
	root.Release()
	for cause, packages := range map[string][]string{"tool 1.0": {"library"}, "other": {"tool", "other"}} {
		w.Packages = packages
		if _, err := s.Root(t.Context(), w, io.Discard); !errors.Is(err, roots.ErrInstall) || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want …%s…", packages, err, cause)
		}
	}
}

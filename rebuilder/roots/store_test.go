package roots_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/box/boxtest"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// build runs a script in the environment of an archive's list, and returns what it printed.
func build(t *testing.T, box *sandbox.Sandbox, s *roots.Store, a *archive, script string) string {
	t.Helper()
	var log bytes.Buffer
	root, err := s.Root(t.Context(), a.wanted(), &log)
	if err != nil {
		t.Fatalf("%v\n%s", err, &log)
	}
	defer root.Release()
	slot, err := box.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer slot.Close()
	log.Reset()
	result, err := slot.Run(t.Context(), sandbox.Spec{Root: root.Dir, Command: []string{"/bin/sh", "-c", script}, Log: &log})
	if err != nil || !result.OK() {
		t.Fatalf("%+v, %v\n%s", result, err, &log)
	}
	return log.String()
}

func TestPackagesAreInstalledWithTheirScriptsAndThenKept(t *testing.T) {
	t.Parallel()
	a := newArchive(t, map[string]content{
		"tool":    {"usr/bin/tool": "#!/bin/sh\necho tool of $(cat /etc/tool)\n", "DEBIAN/postinst": "#!/bin/sh\nid -u >/etc/tool\n", "control": "Depends: library\n"},
		"library": {"usr/lib/library": "", "DEBIAN/postinst": "#!/bin/sh\n[ ! -e /etc/tool ]\n"},
	})
	box := newSandbox(t)
	config := a.config(t, box)
	s := openStore(t, config)
	const want = "tool of 0\n"
	if got := build(t, box, s, a, "tool"); got != want {
		t.Errorf("the first build prints %q, want %q", got, want)
	}
	downloads := a.served.Load()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	// Also after a restart, and when the archive has nothing of it any more.
	a.rules.URLs = []string{"http://" + boxtest.Address(t)}
	s = openStore(t, config)
	if got := build(t, box, s, a, "tool"); got != want || a.served.Load() != downloads {
		t.Errorf("the second build prints %q after %d more downloads", got, a.served.Load()-downloads)
	}
}

func TestListsAndPackagesThatAreNotAsTheyShouldBeAreRefused(t *testing.T) {
	t.Parallel()
	box := newSandbox(t)
	for name, test := range map[string]struct {
		packages map[string]content
		change   func(t *testing.T, a *archive)
		is       error
		want     string
	}{
		"not a list":          {nil, func(_ *testing.T, a *archive) { a.data = []byte("{}") }, attest.ErrMalformed, "reading build environment"},
		"archive not allowed": {nil, func(_ *testing.T, a *archive) { a.rules.Name = "sid" }, buildenv.ErrUnvouched, `"trixie"`},
		"index gone":          {nil, func(_ *testing.T, a *archive) { clear(a.indexes) }, roots.ErrFetch, "signed index"},
		"package gone": {nil, func(t *testing.T, a *archive) {
			t.Helper()
			if err := os.Remove(filepath.Join(a.dir, a.list.Packages[0].Path)); err != nil {
				t.Fatal(err)
			}
		}, roots.ErrFetch, "package base 1.0 all: no mirror has it"},
		"package changed": {nil, func(t *testing.T, a *archive) {
			t.Helper()
			if err := os.WriteFile(filepath.Join(a.dir, a.list.Packages[0].Path), []byte("evil"), 0o644); err != nil {
				t.Fatal(err)
			}
		}, roots.ErrFetch, "package base 1.0 all"},
		"no basic system": {map[string]content{"tool": {"usr/bin/tool": ""}}, func(t *testing.T, a *archive) {
			t.Helper()
			a.list.Packages = a.list.Packages[1:]
			a.encode(t)
		}, roots.ErrInstall, "lacks the basic system"},
		"script that fails": {map[string]content{"tool": {"DEBIAN/postinst": "#!/bin/sh\nexit 3\n"}, "useful": {}}, func(*testing.T, *archive) {}, roots.ErrInstall, "at package tool 1.0"},
	} {
		t.Run(name, func(t *testing.T) {
			a := newArchive(t, test.packages)
			test.change(t, a)
			if err := refusal(t, a, a.config(t, box)); !errors.Is(err, test.is) || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want …%s…", err, test.want)
			}
		})
	}
}

func TestAnAgentWithoutNamespacesSaysSoBeforeItDownloadsPackages(t *testing.T) {
	t.Parallel()
	box, err := sandbox.Open(t.Context(), sandbox.Config{WorkDir: t.TempDir(), Level: attest.IsolationNone, Insecure: true})
	if err != nil {
		t.Fatal(err)
	}
	a := newArchive(t, nil)
	s := openStore(t, a.config(t, box))
	if _, err := s.Root(t.Context(), a.wanted(), io.Discard); !errors.Is(err, sandbox.ErrNoRoots) || a.served.Load() > 0 {
		t.Errorf("got %v after %d downloads", err, a.served.Load())
	}
}

func TestAnArchiveThatThePolicyDropsNoLongerVouches(t *testing.T) {
	t.Parallel()
	a, box := newArchive(t, nil), newSandbox(t)
	s := openStore(t, a.config(t, box))
	build(t, box, s, a, "true")
	a.rules.Keys = []string{strings.Repeat("A", 40)}
	if _, err := s.Root(t.Context(), a.wanted(), io.Discard); !errors.Is(err, buildenv.ErrUnvouched) {
		t.Errorf("after the policy dropped the archive's key: %v", err)
	}
}

func TestPeersHaveWhatTheArchiveRemoved(t *testing.T) {
	t.Parallel()
	a, box := newArchive(t, nil), newSandbox(t)
	first := openStore(t, a.config(t, box))
	build(t, box, first, a, "true")
	peer := httptest.NewServer(first)
	defer peer.Close()
	if err := os.RemoveAll(filepath.Join(a.dir, "pool")); err != nil {
		t.Fatal(err)
	}
	config := a.config(t, box)
	config.Peers = []string{peer.URL}
	build(t, box, openStore(t, config), a, "true")
}

func TestSnapshotsHaveWhatTheArchiveRemoved(t *testing.T) {
	t.Parallel()
	a := newArchive(t, nil)
	// The first snapshot that has the package was taken a day after its index.
	snapshot := filepath.Join(a.dir, "old", a.date.Add(24*time.Hour).UTC().Format(buildenv.SnapshotForm))
	if err := errors.Join(os.MkdirAll(snapshot, 0o755), os.Rename(filepath.Join(a.dir, "pool"), filepath.Join(snapshot, "pool"))); err != nil {
		t.Fatal(err)
	}
	box := newSandbox(t)
	a.rules.Snapshots = a.rules.URLs[0] + "/other"
	if err := refusal(t, a, a.config(t, box)); !errors.Is(err, roots.ErrFetch) || !strings.Contains(err.Error(), "and no snapshot") {
		t.Errorf("with snapshots that lack it: %v", err)
	}
	a.rules.Snapshots = a.rules.URLs[0] + "/old"
	build(t, box, openStore(t, a.config(t, box)), a, "true")
}

func TestWhatWasNotUsedForLongGoesFirst(t *testing.T) {
	t.Parallel()
	box := newSandbox(t)
	one, two := newArchive(t, map[string]content{"one": {"one": "1"}}), newArchive(t, map[string]content{"two": {"two": "2"}})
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
		if err != nil {
			t.Fatal(err)
		}
		size += info.Size()
	}
	return size
}

func TestPackagesStayAsLongAsTheirSuiteSays(t *testing.T) {
	t.Parallel()
	box := newSandbox(t)
	kept, later := newArchive(t, map[string]content{"kept": {}}), newArchive(t, map[string]content{"later": {}})
	maps.Copy(kept.indexes, later.indexes)
	config, wanted := kept.config(t, box), kept.wanted()
	wanted.Keep = time.Hour
	s := openStore(t, config)
	root, err := s.Root(t.Context(), wanted, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	root.Release()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	want := namesIn(t, config.Dir, "packages")
	config.Limit = sizeOfPackages(t, config)
	build(t, box, openStore(t, config), later, "true")
	if got := namesIn(t, config.Dir, "packages"); !slices.Equal(got, want) {
		t.Errorf("kept %q, want %q", got, want)
	}
}

func TestFilesOfARefusedListAreNotKept(t *testing.T) {
	t.Parallel()
	a := newArchive(t, nil)
	a.list.Indexes[0].Release = a.index([]byte("whatever the publisher likes"))
	a.list.Indexes[0].Lists[0].File = a.list.Indexes[0].Release // naming it twice must not keep it
	a.encode(t)
	config := a.config(t, newSandbox(t))
	if err := refusal(t, a, config); !errors.Is(err, buildenv.ErrUnvouched) {
		t.Error(err)
	}
	if left := namesIn(t, config.Dir, "packages"); left != nil {
		t.Errorf("left behind: %q", left)
	}
}

func TestAnUncheckedFileIsNotServedAfterACrash(t *testing.T) {
	t.Parallel()
	a := newArchive(t, nil)
	config, crashed := a.config(t, newSandbox(t)), publicDir(t)
	index, open := a.list.Indexes[0].Release, config.Open
	config.Open = func(ctx context.Context, f buildenv.File) (io.ReadCloser, error) {
		if f == index {
			return open(ctx, f)
		}
		// The copy is what a crash in the middle of the check would leave.
		return nil, errors.Join(io.ErrClosedPipe, exec.CommandContext(ctx, "cp", "-a", config.Dir+"/.", crashed).Run())
	}
	if err := refusal(t, a, config); len(namesIn(t, crashed, "packages")) != 1 {
		t.Fatalf("the index was not downloaded: %v", err)
	}
	config.Dir = crashed
	answer := httptest.NewRecorder()
	openStore(t, config).ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/packages/"+index.SHA256.String(), http.NoBody))
	if left := namesIn(t, crashed, "packages"); answer.Code != http.StatusNotFound || left != nil {
		t.Errorf("status %d, left behind: %q", answer.Code, left)
	}
}

func TestWhatAPowerFailureCutOffIsNotUsed(t *testing.T) {
	t.Parallel()
	a, box := newArchive(t, map[string]content{"tool": {"usr/tool": "whole"}}), newSandbox(t)
	config := a.config(t, box)
	s := openStore(t, config)
	build(t, box, s, a, "true")
	root := filepath.Join(config.Dir, "roots", attest.SHA256(a.data).String())
	mark, err := os.ReadFile(root + ".vouched")
	if err != nil {
		t.Fatal(err)
	}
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

func TestAListMustHaveWhatTheSourceRequiresAlsoIfItIsInstalled(t *testing.T) {
	t.Parallel()
	a := newArchive(t, map[string]content{"tool": {"control": "Depends: library\n"}, "library": {}})
	s, w := openStore(t, a.config(t, newSandbox(t))), a.wanted()
	w.Packages = []string{"tool"}
	root, err := s.Root(t.Context(), w, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	root.Release()
	for cause, packages := range map[string][]string{"tool 1.0": {"library"}, "other": {"tool", "other"}} {
		w.Packages = packages
		if _, err := s.Root(t.Context(), w, io.Discard); !errors.Is(err, roots.ErrInstall) || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want …%s…", packages, err, cause)
		}
	}
}

package roots_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// build runs a script in the environment of an archive's list, and returns what it printed.
func build(t *testing.T, box *sandbox.Sandbox, s *roots.Store, a *testArchive, script string) string {
	t.Helper()
	var log bytes.Buffer
	root, err := s.Root(t.Context(), a.wanted(), &log)
	if err != nil {
		t.Fatalf("%v\n%s", err, &log)
	}
	defer root.Release()
	slot, err := box.Acquire(t.Context())
	testkit.Check(t, err)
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
	a := newTestArchive(t, map[string]content{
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
	testkit.Check(t, s.Close())
	// Also after a restart, and when the archive has nothing of it any more.
	testkit.Check(t, os.RemoveAll(a.dir))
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
		change   func(t *testing.T, a *testArchive)
		is       error
		want     string
	}{
		"not a list":          {nil, func(_ *testing.T, a *testArchive) { a.data = []byte("{}") }, attest.ErrMalformed, "reading build environment"},
		"archive not allowed": {nil, func(_ *testing.T, a *testArchive) { a.rules.Name = "sid" }, buildenv.ErrUnvouched, `"trixie"`},
		"index gone":          {nil, func(_ *testing.T, a *testArchive) { clear(a.indexes) }, roots.ErrFetch, "signed index"},
		"package gone": {nil, func(t *testing.T, a *testArchive) {
			t.Helper()
			testkit.Check(t, os.Remove(filepath.Join(a.dir, a.list.Packages[0].Path)))
		}, roots.ErrFetch, "package base 1.0 all: no mirror has it"},
		"package changed": {nil, func(t *testing.T, a *testArchive) {
			t.Helper()
			testkit.Check(t, os.WriteFile(filepath.Join(a.dir, a.list.Packages[0].Path), []byte("evil"), 0o644))
		}, roots.ErrFetch, "package base 1.0 all"},
		"no basic system": {map[string]content{"tool": {"usr/bin/tool": ""}}, func(t *testing.T, a *testArchive) {
			t.Helper()
			a.list.Packages = a.list.Packages[1:]
			a.encode(t)
		}, roots.ErrInstall, "lacks the base system"},
		"script that fails": {map[string]content{"tool": {"DEBIAN/postinst": "#!/bin/sh\nexit 3\n"}, "useful": {}}, func(*testing.T, *testArchive) {}, roots.ErrInstall, "at package tool 1.0"},
	} {
		t.Run(name, func(t *testing.T) {
			a := newTestArchive(t, test.packages)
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
	testkit.Check(t, err)
	a := newTestArchive(t, nil)
	s := openStore(t, a.config(t, box))
	if _, err := s.Root(t.Context(), a.wanted(), io.Discard); !errors.Is(err, sandbox.ErrNoRoots) || a.served.Load() > 0 {
		t.Errorf("got %v after %d downloads", err, a.served.Load())
	}
}

func TestFilesOfARefusedListAreNotKept(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, nil)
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
	a := newTestArchive(t, nil)
	config, crashed := a.config(t, newSandbox(t)), sandboxtest.Dir(t)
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

// refusal returns why a store makes no root directory of an archive's packages.
func refusal(t *testing.T, a *testArchive, c roots.Config) error {
	t.Helper()
	_, err := openStore(t, c).Root(t.Context(), a.wanted(), io.Discard)
	if err == nil {
		t.Fatal("the packages were installed")
	}
	if left := namesIn(t, c.Dir, "roots"); left != nil {
		t.Errorf("left behind: %q", left)
	}
	return err
}

func TestAShortDiskLosesIdleEnvironmentsAndThenPackages(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, map[string]content{"tool": {"usr/bin/tool": "#!/bin/sh\n"}})
	box := newSandbox(t)
	s := openStore(t, a.config(t, box))
	root := testkit.Must(s.Root(t.Context(), a.wanted(), io.Discard))
	root.Release()
	rootExists := func(string) bool {
		_, err := os.Stat(root.Dir)
		return err == nil
	}
	downloads := a.served.Load()
	testkit.Must(s.Shrink(t.Context(), rootExists))
	if rootExists("") {
		t.Error("the idle environment has stayed")
	}
	root = testkit.Must(s.Root(t.Context(), a.wanted(), io.Discard))
	if a.served.Load() != downloads {
		t.Error("packages were removed, although the environment had freed enough")
	}

	always := func(string) bool { return true }
	testkit.Must(s.Shrink(t.Context(), always))
	if !rootExists("") {
		t.Error("an environment was removed while a build used it")
	}
	root.Release()
	testkit.Must(s.Shrink(t.Context(), always))
	build(t, box, s, a, "tool")
	if a.served.Load() == downloads {
		t.Error("the packages have stayed")
	}
}

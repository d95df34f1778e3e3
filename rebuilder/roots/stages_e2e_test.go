//go:build e2e

package roots_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

// installed returns the root directory of a list, which is not in use, and what the installation printed.
func installed(t *testing.T, s *roots.Store, w roots.Wanted) (dir, log string) {
	t.Helper()
	var said bytes.Buffer
	root, err := s.Root(t.Context(), w, &said)
	if err != nil {
		t.Fatalf("%v\n%s", err, &said)
	}
	root.Release()
	return root.Dir, said.String()
}

// describe returns a line for each file of a root directory, with its mode, owner and content.
func describe(t *testing.T, root string) (lines []string) {
	t.Helper()
	err := filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(path, root)
		if slices.Contains([]string{"/dev", "/proc", "/run", "/tmp"}, name) { // each build gets its own
			return fs.SkipDir
		}
		target, _ := os.Readlink(path)
		var data []byte
		if info.Mode().IsRegular() {
			// An ordinary user cannot read dpkg's locks.
			data, _ = os.ReadFile(path) //nolint:gosec // nothing changes the directory meanwhile
		}
		owner, _ := info.Sys().(*syscall.Stat_t)
		lines = append(lines, fmt.Sprintln(name, info.Mode(), owner.Uid, owner.Gid, target, attest.SHA256(data)))
		return nil
	})
	testkit.Check(t, err)
	return lines
}

func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return slices.Contains(others, l) })
}

func TestE2EARootIsTheSameWhateverWasInstalledBefore(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, map[string]content{
		"build-essential": {"control": "Depends: compiler\n"},
		"compiler":        {"opt/shared": "", "opt/appended": "1", "opt/rewritten": "1", "opt/mode": "", "opt/owner": "", "opt/removed": "", "opt/replaced": "1"},
		"untidy": {"control": "Replaces: compiler\n", "opt/replaced": "2", "DEBIAN/postinst": `#!/bin/sh -e
			cd /opt
			cp -p rewritten /tmp/time; printf 2 >rewritten; cp -p --attributes-only /tmp/time rewritten
			printf 2 >>appended; chmod 700 mode; chown 1 owner; rm removed`},
		"tidy": {"DEBIAN/postinst": "#!/bin/sh\ncat /opt/* >/etc/seen\n"},
	})
	box, wanted := newSandbox(t), a.only(t, "build-essential", "compiler", "tidy")
	cold, _ := installed(t, openStore(t, a.config(t, box)), wanted)
	s := openStore(t, a.config(t, box))
	untidy, _ := installed(t, s, a.only(t, "build-essential", "compiler", "untidy"))
	warm, log := installed(t, s, wanted)
	if got, want := describe(t, warm), describe(t, cold); !slices.Equal(got, want) {
		t.Errorf("after another list:\n%s\nwithout it:\n%s", without(got, want), without(want, got))
	}
	if n := strings.Count(log, "Setting up "); n != 1 {
		t.Errorf("%d packages were installed, want only the new one:\n%s", n, log)
	}
	for _, name := range namesIn(t, warm, "opt") {
		ours, err := os.Stat(filepath.Join(warm, "opt", name))
		testkit.Check(t, err)
		theirs, err := os.Stat(filepath.Join(untidy, "opt", name))
		if shared := err == nil && os.SameFile(ours, theirs); shared != (name == "shared") {
			t.Errorf("both root directories have the same file %s: %v", name, shared)
		}
	}
}

func TestE2EABaseStaysAsLongAsARootThatWasMadeFromIt(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, map[string]content{"build-essential": {}, "debhelper": {}})
	config := a.config(t, newSandbox(t))
	config.Roots = 1
	s := openStore(t, config)
	installed(t, s, a.only(t, "build-essential", "debhelper"))
	testkit.Check(t, s.Close())
	if _, log := installed(t, openStore(t, config), a.only(t, "build-essential")); strings.Contains(log, "Setting up") {
		t.Errorf("after a restart the bases were not used:\n%s", log)
	}
	if got := namesIn(t, config.Dir, "roots"); len(got) != 6 {
		t.Errorf("kept %q, want one root directory and its two bases, with their marks", got)
	}
}

// onOutput calls a function whenever an installation prints something.
type onOutput func()

func (f onOutput) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestE2EAnInterruptedInstallationDoesNotFailAnotherWithTheSameBase(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, map[string]content{"one": {}, "two": {}})
	config, one, two := a.config(t, newSandbox(t)), a.only(t, "one"), a.only(t, "two")
	s := openStore(t, config)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	other := make(chan error, 1)
	_, err := s.Root(ctx, one, onOutput(sync.OnceFunc(func() {
		go func() {
			_, err := s.Root(t.Context(), two, io.Discard)
			other <- err
		}()
		interrupt()
	})))
	if !errors.Is(err, context.Canceled) || errors.Is(err, roots.ErrInstall) {
		t.Fatalf("the interrupted installation: %v", err)
	}
	if err := <-other; err != nil {
		t.Errorf("the other installation: %v", err)
	}
	if got := namesIn(t, config.Dir, "roots"); len(got) != 4 {
		t.Errorf("kept %q, want one root directory and its base, with their marks", got)
	}
}

func TestE2ETheListSaysWhetherUsrIsMerged(t *testing.T) {
	t.Parallel()
	box := newSandbox(t)
	for _, test := range []struct {
		name, version string
		merged        bool
	}{
		{"usr-is-merged", "37~deb12u1", false},
		{"usr-is-merged", "38", true},
		{"usrmerge", "37~deb12u1", true},
	} {
		t.Run(test.name+" "+test.version, func(t *testing.T) {
			dir := t.TempDir()
			testkit.Check(t, errors.Join(os.MkdirAll(filepath.Join(dir, test.name, "lib32/library"), 0o755), packDeb(dir, test.name, test.version, "")))
			a := newTestArchive(t, nil, filepath.Join(dir, test.name+"_"+test.version+"_all.deb"))
			root, _ := installed(t, openStore(t, a.config(t, box)), a.wanted())
			_, unmerged := os.Stat(filepath.Join(root, "usr/lib32/library"))
			_, unmarked := os.Stat(filepath.Join(root, "etc/unsupported-skip-usrmerge-conversion"))
			if (unmerged == nil) != test.merged || (unmarked == nil) == test.merged {
				t.Errorf("want merged: %v; the library below /usr: %v; the marker file: %v", test.merged, unmerged, unmarked)
			}
		})
	}
}

// only returns a list of the basic system and some more of the archive's packages.
func (a *testArchive) only(t *testing.T, names ...string) roots.Wanted {
	t.Helper()
	part := &testArchive{rules: a.rules, list: a.list}
	part.list.Packages = slices.DeleteFunc(slices.Clone(a.list.Packages), func(p buildenv.Package) bool {
		return p.Name != "base" && !slices.Contains(names, p.Name)
	})
	part.encode(t)
	return part.wanted()
}

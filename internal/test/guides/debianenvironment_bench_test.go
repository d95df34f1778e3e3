//go:build bench

package guides_test

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/buildenv"
	sources "github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// TestBenchBasicEnvironment measures how long a command waits for Debian's basic build packages:
// with an empty cache, and then with the same list again.
func TestBenchBasicEnvironment(t *testing.T) {
	w := newDebianBuilder(t)
	list := w.environmentFor(t, "")
	for _, build := range []string{"first", "second"} {
		t.Logf("%d packages, %s build: %v", len(list.Packages), build, measured(t, func() { w.runIn(t, list) }))
	}
}

// TestBenchSharedEnvironments measures new environments for small packages on an agent that has
// built another one, and mmdebstrap with the same packages. Neither has to download anything.
func TestBenchSharedEnvironments(t *testing.T) {
	w := newDebianBuilder(t)
	const first = "debhelper" // which makes the bases
	small := []string{"debhelper, help2man, texinfo", "debhelper, libncurses-dev", "debhelper, pkgconf, zlib1g-dev, libssl-dev"}
	// Only the downloads of this environment are kept.
	w.runIn(t, w.environmentFor(t, strings.Join(small, ", ")))
	dir := filepath.Join(filepath.Dir(w.cache), "packages")
	err := errors.Join(w.store.Close(), sandbox.RemoveRoot(t.Context(), filepath.Join(dir, "roots")))
	testkit.Check(t, err)
	w.store, err = roots.Open(t.Context(), roots.Config{
		Dir: dir, Sandbox: w.box, Client: w.client,
		Open: func(_ context.Context, f buildenv.File) (io.ReadCloser, error) { return os.Open(w.files[f.SHA256]) },
	})
	testkit.Check(t, err)
	for _, dependencies := range append([]string{first}, small...) {
		list, before := w.environmentFor(t, dependencies), megabytesIn(t, dir)
		ours := measured(t, func() { w.runIn(t, list) })
		theirs := measured(t, mmdebstrap(t, list, filepath.Join(dir, "packages")))
		t.Logf("%s (%d packages): %v and %d MB; mmdebstrap %v, which is %.1f times as long",
			dependencies, len(list.Packages), ours, megabytesIn(t, dir)-before, theirs, float64(theirs.wall)/float64(ours.wall))
	}
}

// environmentFor returns the environment of a source with these build dependencies.
func (w *debianBuilder) environmentFor(t *testing.T, dependencies string) buildenv.List {
	t.Helper()
	source := apttest.Source{Name: "small", Version: "1"}
	if dependencies != "" {
		source.Fields = "Build-Depends: " + dependencies + "\n"
	}
	environment, err := w.apt.Environment(apttest.New(t, "local").AddSource(t, source), sources.Dependent)
	testkit.Check(t, err)
	for _, f := range environment.Files {
		w.files[f.SHA256] = f.Path
	}
	return environment.List
}

// mmdebstrap returns a function that installs a list from a local repository, as debrebuild has it done.
// The repository has nothing else, so apt has less to read than an agent.
func mmdebstrap(t *testing.T, list buildenv.List, downloaded string) func() {
	t.Helper()
	repository, root := t.TempDir(), t.TempDir()
	var names []string
	for _, p := range list.Packages {
		testkit.Check(t, os.Link(filepath.Join(downloaded, p.SHA256.String()), filepath.Join(repository, p.Name+".deb")))
		names = append(names, p.Name)
	}
	outputIn(t, repository, "/bin/sh", "-c", "dpkg-scanpackages . >Packages")
	return func() {
		outputIn(t, repository, "mmdebstrap", "--variant=essential", "--include="+strings.Join(names, ","), `--aptopt=APT::Sandbox::User "root"`,
			"", root, "deb [trusted=yes] copy://"+repository+" ./") // with a suite, only its packages would be essential
	}
}

// megabytesIn returns the disk space of a directory. Files with several names count once.
func megabytesIn(t *testing.T, dir string) int {
	t.Helper()
	number, _, _ := strings.Cut(outputIn(t, dir, "du", "-s", "--block-size=MB"), "MB")
	size, err := strconv.Atoi(number)
	testkit.Check(t, err)
	return size
}

func outputIn(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

// spent is the time that something took. CPU time includes the time of child processes.
type spent struct{ wall, cpu time.Duration }

func (s spent) String() string {
	return s.wall.Round(time.Millisecond).String() + " (CPU " + s.cpu.Round(time.Millisecond).String() + ")"
}

func measured(t *testing.T, work func()) spent {
	t.Helper()
	cpu := func() (sum time.Duration) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var used syscall.Rusage
			testkit.Check(t, syscall.Getrusage(who, &used))
			sum += time.Duration(used.Utime.Nano() + used.Stime.Nano())
		}
		return sum
	}
	syscall.Sync() // or the kernel writes the files of earlier work meanwhile
	began, before := time.Now(), cpu()
	work()
	return spent{time.Since(began), cpu() - before}
}

// runIn runs a command that does nothing in a build environment.
func (w *debianBuilder) runIn(t *testing.T, list buildenv.List) {
	t.Helper()
	encoded, err := list.Encode()
	testkit.Check(t, err)
	root, err := w.store.Root(t.Context(), roots.Wanted{List: encoded, Archives: w.archives}, io.Discard)
	testkit.Check(t, err)
	defer root.Release()
	slot, err := w.box.Acquire(t.Context())
	testkit.Check(t, err)
	defer slot.Close()
	if result, err := slot.Run(t.Context(), sandbox.Spec{Command: []string{"/bin/true"}, Root: root.Dir}); err != nil || !result.OK() {
		t.Fatalf("ended with %+v, %v", result, err)
	}
}

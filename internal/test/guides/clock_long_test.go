//go:build long

package guides_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The simulated clock is the real one plus the seconds in /etc/faketimerc. Programs in C get it
// from libfaketime. Go asks the kernel directly, so the programs are built with a standard library
// that reads the same file. The product thus needs no setting that changes its time.

// clockSource is added to package time. It reads the file when a program starts.
const clockSource = `package time

import "syscall"

// ahead is the number of seconds in /etc/faketimerc, which has a sign.
var ahead = func() (seconds int64) {
	fd, err := syscall.Open("/etc/faketimerc", syscall.O_RDONLY, 0)
	if err != nil {
		return 0
	}
	defer syscall.Close(fd)
	var text [32]byte
	n, _ := syscall.Read(fd, text[:])
	for _, digit := range text[1:n] {
		seconds = seconds*10 + int64(digit-'0')
	}
	if text[0] == '-' {
		return -seconds
	}
	return seconds
}()

// Ahead returns how far the simulated clock is ahead of the kernel's.
func Ahead() Duration { return Duration(ahead) * Second }
`

// clockEdits are the places where the standard library exchanges a time with the kernel.
var clockEdits = []struct{ file, old, new string }{
	{"time/time.go", "sec, nsec, mono := runtimeNow()\n", "sec, nsec, mono := runtimeNow()\n\tsec += ahead\n"},
	{"os/stat_linux.go", "time.Unix(fs.sys.Mtim.Unix())", "time.Unix(fs.sys.Mtim.Unix()).Add(time.Ahead())"},
	{"os/file_posix.go", "t.UnixNano()", "t.Add(-time.Ahead()).UnixNano()"},
}

// buildWithClock builds all programs into a directory, with the simulated clock.
func buildWithClock(t *testing.T, dir string) {
	t.Helper()
	root := harness.Succeed(t, "", nil, "go", "env", "GOROOT")
	source, scratch, replaced := filepath.Join(strings.TrimSpace(root), "src"), t.TempDir(), map[string]string{}
	write := func(name string, data []byte) string {
		path := filepath.Join(scratch, filepath.Base(name))
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replaced[filepath.Join(source, "time/simulated.go")] = write("simulated.go", []byte(clockSource))
	for _, e := range clockEdits {
		path := filepath.Join(source, e.file)
		text, err := os.ReadFile(path)
		if err != nil || strings.Count(string(text), e.old) != 1 {
			t.Fatalf("%s does not have %q exactly once (%v); adapt clockEdits to this version of Go", path, e.old, err)
		}
		replaced[path] = write(e.file, []byte(strings.Replace(string(text), e.old, e.new, 1)))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	linked := testkit.Path("bin/.test-clock") + "/" // see [linked]
	harness.Succeed(t, "", nil, "go", "build", harness.NoDebugger, "-overlay", write("overlay.json", overlay), "-o", linked, testkit.Path("cmd/..."))
	harness.Succeed(t, "", nil, "cp", "-R", linked+".", dir)
}

// withClock returns a directory that gives a machine the simulated clock, as a layer over its /etc.
func withClock(t *testing.T, g *harness.Guide) string {
	t.Helper()
	library, _ := filepath.Glob("/usr/lib/*/faketime/libfaketime.so.1")
	if len(library) == 0 {
		t.Fatal("libfaketime is missing; install the package libfaketime")
	}
	layer := filepath.Join(g.Dir, "clock")
	if err := os.MkdirAll(layer, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(layer, "ld.so.preload"), []byte(library[0]+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return layer
}

// setClock sets the time for the programs that start from now on.
func setClock(t *testing.T, g *harness.Guide, now time.Time) {
	t.Helper()
	ahead := fmt.Appendf(nil, "%+d", int64(time.Until(now).Seconds()))
	if err := os.WriteFile(filepath.Join(g.Dir, "clock", "faketimerc"), ahead, 0o644); err != nil {
		t.Fatal(err)
	}
}

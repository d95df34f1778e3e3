package sandbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func TestAFailureWhileTheKernelKillsForWantOfMemoryIsNoFaultOfTheSource(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	counters := filepath.Join(dir, "vmstat")
	count := func(kills string) {
		t.Helper()
		if err := os.WriteFile(counters, []byte("pgfault 7\noom_kill "+kills+"\npgsteal 1\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := Config{WorkDir: dir, Insecure: true}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	box := newSandbox(cfg, attest.IsolationNone)
	box.vmstat = counters
	for during, want := range map[string]attest.Cause{"3": "", "4": attest.CauseMemory} {
		count("3")
		slot, err := box.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		result, err := slot.Run(t.Context(), Spec{
			Command: []string{"/bin/sh", "-c", "echo begun; exit 1"},
			Log:     writerFunc(func(p []byte) (int, error) { count(during); return len(p), nil }),
		})
		if err != nil || result.Fault.Cause != want {
			t.Errorf("%s kills: got %+v, %v, want %q", during, result.Fault, err, want)
		}
		if err := slot.Close(); err != nil {
			t.Error(err)
		}
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestASymptomIsHeardHoweverTheLogIsCutAndNotInQuotationMarks(t *testing.T) {
	t.Parallel()
	const line = "cp: error writing 'x': No space left on device\n"
	for cut := range len(line) {
		var l listener
		for _, part := range []string{strings.Repeat("x", 1000), line[:cut], line[cut:], "more\n"} {
			l.hear([]byte(part))
		}
		if l.heard != attest.CauseDisk {
			t.Errorf("cut at %d: heard %q", cut, l.heard)
		}
	}
	var l listener
	for _, c := range []byte(line) {
		l.hear([]byte{c})
	}
	if l.heard != attest.CauseDisk {
		t.Errorf("byte by byte: heard %q", l.heard)
	}
	l = listener{}
	l.hear([]byte(`  12 |  die("No space left on device", 'Cannot allocate memory');`))
	if l.heard != "" {
		t.Errorf("in the source: heard %q", l.heard)
	}
}

func TestAFileSystemWithoutAFixedSizeIsNeverFull(t *testing.T) {
	t.Parallel()
	if isFull("/proc") { // which says zero of everything, as a tmpfs without a limit does
		t.Error("it counts as full")
	}
}

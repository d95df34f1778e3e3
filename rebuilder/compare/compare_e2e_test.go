//go:build e2e

package compare_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
)

func TestE2EAComparisonThatHangsIsEndedAndSaysSo(t *testing.T) {
	t.Parallel()
	marker := fmt.Sprint(1_000_000 + os.Getpid()) // as nobody else on the machine sleeps
	d := runComparison(t, fakeDiffoscope(t, `echo begun; sleep `+marker), 5*time.Second, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.ComparisonTimeout, "did not end within 5s", "begun")
	running, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil || len(running) == 0 {
		t.Fatalf("no processes found: %v", err)
	}
	for _, file := range running {
		if line, _ := os.ReadFile(file); bytes.Contains(line, []byte("sleep\x00"+marker)) { // others end meanwhile
			t.Errorf("a process of it lives on: %s", file)
		}
	}
}

func TestE2EBytesThatWouldMisleadReadersDoNotLeaveTheMachine(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]string{
		"of a file":    diffoscope,
		"of a program": fakeDiffoscope(t, `printf '<script>alert(1)</script> \033]0;owned\007\033[2J \377\376\n'; exit 1`),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := runComparison(t, program, 0, "notes.txt", []byte("<script>calm()</script> \u202etext\n"), []byte("<script>alert(1)</script> \u202eevil\n"))
			wantOutcome(t, d, bus.Compared, "<script>alert(1)</script>")
			if i := bytes.IndexFunc(d.text, func(r rune) bool { return r < ' ' && r != '\n' && r != '\t' || r == 0x202e || r == 0xfffd }); i >= 0 {
				t.Errorf("the text holds %q", d.text[i:min(i+20, len(d.text))])
			}
		})
	}
}

package sandbox_test

import (
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// smallDisk is a site on a file system of its own, with room for little.
func smallDisk(t *testing.T, level attest.Isolation, options string) *site {
	t.Helper()
	cfg := config(t)
	cfg.Level, cfg.WorkDir = level, sandboxtest.Dir(t)
	if err := unix.Mount("tmpfs", cfg.WorkDir, "tmpfs", 0, "mode=711,"+options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(cfg.WorkDir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	box, err := sandbox.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return enter(t, box)
}

func (s *site) wantFault(result sandbox.Result, cause attest.Cause, remedy string) {
	s.t.Helper()
	if result.Fault.Cause != cause || !strings.Contains(result.Fault.Remedy, remedy) {
		s.t.Errorf("status %d: got %+v, want %q: …%s…\n%s", result.ExitCode, result.Fault, cause, remedy, s.log.String())
	}
}

func TestAFullDiskIsTheMachinesFaultAlsoWhenTheBuildHasCleanedUp(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Mount)
	for _, level := range isolated(t) {
		for what, c := range map[string]struct{ options, script string }{
			"full":             {"size=4m", `head -c 9000000 /dev/zero > big 2>/dev/null`},
			"cleaned up":       {"size=4m", `head -c 9000000 /dev/zero > big || { rm big; exit 1; }`},
			"cleaned up, mute": {"size=4m", `head -c 9000000 /dev/zero > big 2>/dev/null || { sleep 0.5; rm big; exit 1; }`},
			"without inodes":   {"size=40m,nr_inodes=100", `for i in $(seq 200); do : > $i 2>/dev/null || exit 1; done`},
			"passed over":      {"size=4m", `head -c 9000000 /dev/zero > big 2>/dev/null; sleep 0.5; rm big; echo x > artifact`},
		} {
			t.Run(string(level)+" "+what, func(t *testing.T) {
				t.Parallel()
				s := smallDisk(t, level, c.options)
				result := s.run(t.Context(), s.spec(`cd "$1";`+c.script, s.slot.Path([]sandbox.Mount{{Host: s.out, Inside: "/out"}}, "/out")))
				s.wantFault(result, attest.CauseDisk, "free space")
				s.wantFault(result, attest.CauseDisk, filepath.Dir(filepath.Dir(s.out)))
			})
		}
	}
}

func TestTheAgentsOwnLimitsAreNoFaultOfTheSource(t *testing.T) {
	t.Parallel()
	atEachLevel(t, func(t *testing.T, s *site) {
		out := s.slot.Path([]sandbox.Mount{{Host: s.out, Inside: "/out"}}, "/out")
		spec := s.spec(`cd "$1"; head -c 3000000 /dev/zero > a`, out)
		spec.Limits.DiskBytes = 2_000_000
		s.wantFault(s.run(t.Context(), spec), attest.CauseDisk, "2000000 bytes")
		spec = s.spec(`cd "$1"; exec head -c 3000000 /dev/zero > b`, out)
		spec.Limits.FileBytes = 1_000_000
		s.wantFault(s.run(t.Context(), spec), attest.CauseDisk, "1000000 in one file")
		spec = s.spec(`exec sh -c 'for i in $(seq 200); do sleep 1000 & done; exit 1'`) // bash would try again for 15 s
		spec.Limits.Processes = 50
		s.wantFault(s.run(t.Context(), spec), attest.CauseOther, "more processes")
	})
}

func TestWhatASourceDoesWrongIsNoFaultOfTheMachine(t *testing.T) {
	t.Parallel()
	atEachLevel(t, func(t *testing.T, s *site) {
		for what, script := range map[string]string{
			"success":       `true`,
			"failure":       `exit 1`,
			"failing test":  `printf 'all:\n\tfalse\n' | make -f -`,
			"crash":         `sh -c 'kill -SEGV $$'`,
			"compile error": `printf 'int main(void) { return die("No space left on device") }\n' | gcc -xc -o /dev/null -`,
		} {
			if result := s.run(t.Context(), s.spec(script)); result.Fault != (sandbox.Fault{}) {
				t.Errorf("%s: got %+v\n%s", what, result.Fault, s.log.String())
			}
		}
	})
}

func TestAProcessThatIsKilledFromOutsideIsNoFaultOfTheSource(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Root)
	for what, script := range map[string]string{
		"the whole command": `echo $$; exec sleep 1000`,
		"a part of it":      `printf 'all:\n\t@echo $$$$; exec sleep 1000\n' | make -f -`,
	} {
		s := newSite(t, attest.IsolationUID)
		spec := s.spec(script)
		spec.Log = writerFunc(func(p []byte) (int, error) {
			if pid, err := strconv.Atoi(strings.TrimSpace(string(p))); err == nil {
				if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
					t.Error(err)
				}
			}
			return s.log.Write(p)
		})
		if result := s.run(t.Context(), spec); result.Fault.Cause != attest.CauseKilled {
			t.Errorf("%s: got %+v\n%s", what, result, s.log.String())
		}
	}
}

package sandbox_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func TestAUniformCommandIsTheSameUserEverywhere(t *testing.T) {
	t.Parallel()
	const script = `echo $(id -u) $(id -g) $(id -un) $(id -gn) $HOME $(ulimit -Sn) $(ulimit -Ss)
		touch new; stat -Lc %u:%g new /etc/passwd /bin/sh
		touch /etc/passwd 2>/dev/null && echo wrote
		while read -r name value; do case $name in Cap[IPEA]*|NoNewPrivs:) echo $((0x$value)) ;; esac; done </proc/self/status`
	const want = "1000 1000 build build /build/home 1024 8192\n1000:1000\n1000:1000\n65534:65534\n0\n0\n0\n0\n1\n"
	atEachLevelWithRoots(t, func(t *testing.T, s *site, root string) {
		s.wantOutput(t, s.inRoot(root, script+"; id -G"), want+"1000\n")
		s.wantOutput(t, s.inImage(t, withBusybox, script+"; id -G"), want+"1000\n")
		s.wantOutput(t, s.spec(script), want)
		other := s.neighbour()
		other.wantOutput(t, other.spec(script), want)
		owner := func(s *site) uint32 {
			return testkit.Must(os.Stat(filepath.Join(s.out, "new"))).Sys().(*syscall.Stat_t).Uid
		}
		if s.slot.Level() == attest.IsolationBwrap && owner(s) == owner(other) {
			t.Errorf("on the host, two builds have the uid %d", owner(s))
		}
	})
}

func TestABuildCannotChangeALentFile(t *testing.T) {
	t.Parallel()
	atEachLevel(t, func(t *testing.T, s *site) {
		in := testkit.Must(s.slot.Dir("in", sandbox.AgentWrites))
		testkit.Check(t, s.slot.Lend(in))
		spec := s.spec(`cd "$1" && ! touch new 2>/dev/null`)
		spec.Uniform = true
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: in, Inside: "/in"})
		spec.Command = append(spec.Command, s.slot.Path(spec.Mounts, "/in"))
		s.wantOutput(t, spec, "")
	})
}

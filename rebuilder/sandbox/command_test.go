package sandbox_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// systemFiles are a few programs of this machine, and their libraries.
var systemFiles = sync.OnceValues(func() ([]string, error) {
	var files []string
	for _, program := range []string{"sh", "bash", "env", "setpriv", "prlimit", "id", "cat", "ls", "touch", "chown", "stat", "rm", "mkdir"} {
		files = append(files, "/usr/bin/"+program)
	}
	libraries, err := exec.Command("ldd", files...).Output()
	for word := range strings.FieldsSeq(string(libraries)) {
		if strings.HasPrefix(word, "/") && !strings.HasSuffix(word, ":") { // a colon follows each program's name
			files = append(files, "/usr"+strings.TrimPrefix(word, "/usr"))
		}
	}
	slices.Sort(files)
	return slices.Compact(files), err
})

// newRoot installs a system of a few programs into a new root directory, as its root.
func newRoot(t *testing.T, s *site) string {
	t.Helper()
	root := filepath.Join(sandboxtest.Dir(t), "root")
	if err := os.Mkdir(root, 0o755); err != nil {
		t.Fatal(err)
	}
	files, err := systemFiles()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "/usr/bin/cp", append([]string{"--parents", "--dereference", "-t", root}, files...)...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, dir := range []string{"bin", "lib", "lib64"} {
		if err := os.Symlink("usr/"+dir, filepath.Join(root, dir)); err != nil {
			t.Fatal(err)
		}
	}
	for name, content := range map[string]string{"passwd": "root:x:0:0::/root:/bin/sh\nman:x:6:12::/:/bin/sh\n", "group": "root:x:0:\nman:x:12:\n"} {
		file := filepath.Join(root, "etc", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"proc", "dev", "tmp", "run", "var/tmp"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	spec := s.inRoot(root, `chown -R 0:0 /usr /etc /var`)
	spec.Uniform = false
	spec.Install, spec.Mounts = true, nil
	if result := s.run(t.Context(), spec); !result.OK() {
		t.Fatalf("ended with %+v\n%s", result, s.log.String())
	}
	return root
}

func (s *site) inRoot(root, script string, args ...string) sandbox.Spec {
	spec := s.spec(script, args...)
	spec.Root, spec.Command[0] = root, "/bin/sh" // bash would complain about missing locales
	return spec
}

// atEachLevelWithRoots runs test at every level at which builds can have a root directory.
func atEachLevelWithRoots(t *testing.T, test func(t *testing.T, s *site, root string)) {
	t.Helper()
	sandboxtest.RequireEnvironments(t)
	atEachLevel(t, func(t *testing.T, s *site) {
		if s.slot.Level() == attest.IsolationUID {
			if _, err := s.slot.Run(t.Context(), s.inRoot("/", "true")); !errors.Is(err, sandbox.ErrNoRoots) {
				t.Errorf("without namespaces a root directory gives %v", err)
			}
			return
		}
		if err := s.box.CheckRoots(t.Context()); err != nil {
			t.Fatal(err)
		}
		test(t, s, newRoot(t, s))
	})
}

func TestPackagesAreInstalledAsRootOfTheirDirectoryAlone(t *testing.T) {
	t.Parallel()
	atEachLevelWithRoots(t, func(t *testing.T, s *site, root string) {
		spec := s.inRoot(root, `id -u; touch /usr/new /etc/man; chown 0:0 /usr/new; chown 6:12 /etc/man; stat -c '%u:%g' /usr/new /etc/man
			cat "$1" 2>/dev/null; touch /proc/sys/kernel/hostname 2>/dev/null && echo >/proc/sys/kernel/core_pattern; ls /sys/class/net /out 2>/dev/null; true`, s.out)
		spec.Install, spec.Mounts = true, nil
		if result := s.run(t.Context(), spec); !result.OK() || s.log.String() != "0\n0:0\n6:12\n" {
			t.Errorf("ended with %+v\n%s", result, s.log.String())
		}
		if _, err := os.Lstat(filepath.Join(root, "usr/new")); err != nil {
			t.Error(err)
		}
	})
}

func TestABuildSeesItsRootDirectoryAndCannotChangeIt(t *testing.T) {
	t.Parallel()
	atEachLevelWithRoots(t, func(t *testing.T, s *site, root string) {
		spec := s.inRoot(root, `id -un; stat -c %U /usr/bin/sh; for d in / /usr /etc /var; do touch "$d/new" 2>/dev/null && echo "wrote in $d"; done
			touch /tmp/a /var/tmp/a /run/lock/a /out/a && echo tmp; ls /usr/share /home "$1" 2>/dev/null
			while read -r name value; do case $name in CapEff:|CapBnd:) echo "$value" ;; esac; done </proc/self/status`, s.out)
		const none = "0000000000000000\n"
		if result := s.run(t.Context(), spec); !result.OK() || s.log.String() != "build\nroot\ntmp\n"+none+none {
			t.Errorf("ended with %+v\n%s", result, s.log.String())
		}
		if _, err := os.Stat(filepath.Join(s.out, "a")); err != nil {
			t.Errorf("the agent cannot see what the build wrote: %v", err)
		}
	})
}

func TestEachBuildHasItsOwnDirectoriesWhereEverybodyMayWrite(t *testing.T) {
	t.Parallel()
	atEachLevelWithRoots(t, func(t *testing.T, s *site, root string) {
		install := s.inRoot(root, `mkdir -m 1733 /var/sessions; mkdir -m 1777 /var/fonts /var/fonts/pk; touch /var/fonts/list
			mkdir -m 700 /var/private; mkdir -m 777 /var/private/open; mkdir /var/closed`)
		install.Install, install.Mounts = true, nil
		build := s.inRoot(root, `ls /var/fonts; for d in sessions fonts/pk private/open closed; do mkdir "/var/$d/new" 2>/dev/null && echo "$d"; done; true`)
		for _, spec := range []sandbox.Spec{install, build, build} { // mkdir fails if the first build left something
			s.log.Reset()
			if result := s.run(t.Context(), spec); !result.OK() || !spec.Install && s.log.String() != "list\npk\nsessions\nfonts/pk\n" {
				t.Fatalf("ended with %+v\n%s", result, s.log.String())
			}
		}
	})
}

func TestABuildInARootDirectoryIsEndedWithTheContext(t *testing.T) {
	t.Parallel()
	atEachLevelWithRoots(t, func(t *testing.T, s *site, root string) {
		for _, install := range []bool{false, true} {
			ctx, cancel := context.WithCancel(t.Context())
			spec := s.inRoot(root, `trap "" TERM; echo begun; while :; do :; done`)
			spec.Install, spec.Log = install, writer(func([]byte) { cancel() })
			if _, err := s.slot.Run(ctx, spec); !errors.Is(err, context.Canceled) {
				t.Errorf("install %v: %v", install, err)
			}
		}
	})
}

// writer calls a function with what is written.
type writer func([]byte)

func (w writer) Write(p []byte) (int, error) {
	w(p)
	return len(p), nil
}

func TestAnEnvironmentWithoutPrlimitIsNoFaultOfTheMachine(t *testing.T) {
	t.Parallel()
	atEachLevelWithRoots(t, func(t *testing.T, s *site, root string) {
		spec := s.inRoot(root, "rm /usr/bin/prlimit")
		spec.Install, spec.Mounts = true, nil
		s.run(t.Context(), spec)
		if _, err := s.slot.Run(t.Context(), spec); !errors.Is(err, sandbox.ErrNoTool) {
			t.Errorf("got %v, want %v", err, sandbox.ErrNoTool)
		}
	})
}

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

package sandbox_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// withBusybox is a script that gives an image a shell and a few programs, and no library.
const withBusybox = `mkdir bin; cp /bin/busybox bin; for p in sh cat id stat touch env sort; do ln -s /bin/busybox bin/$p; done
`

// newImage prepares the image that a script makes in its working directory.
func newImage(t *testing.T, s *site, script string, args ...string) (string, error) {
	t.Helper()
	dir := filepath.Join(sandboxtest.Dir(t), "image")
	script = `umask 022; mkdir "$0"; cd "$0"; ` + script
	if out, err := exec.CommandContext(t.Context(), "/bin/sh", append([]string{"-ec", script, dir}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir, s.box.PrepareImage(t.Context(), dir)
}

func (s *site) inImage(t *testing.T, image, script string, args ...string) sandbox.Spec {
	t.Helper()
	dir, err := newImage(t, s, image, args...)
	if err != nil {
		t.Fatal(err)
	}
	spec := s.inRoot(dir, script)
	spec.Image = &sandbox.Image{}
	return spec
}

// atEachLevelWithImages runs test at the levels with namespaces. Each must print the same.
func atEachLevelWithImages(t *testing.T, test func(t *testing.T, s *site)) {
	t.Helper()
	sandboxtest.RequireEnvironments(t)
	atEachLevel(t, func(t *testing.T, s *site) {
		if s.slot.Level() != attest.IsolationUID {
			test(t, s)
		}
	})
}

func (s *site) wantOutput(t *testing.T, spec sandbox.Spec, want string) {
	t.Helper()
	if result := s.run(t.Context(), spec); !result.OK() || s.log.String() != want {
		t.Errorf("ended with %+v\n%s\nexpected\n%s", result, s.log.String(), want)
	}
}

func TestAnImageNeedsOnlyAShellAndIsolatesAsOtherRootDirectories(t *testing.T) {
	t.Parallel()
	atEachLevelWithImages(t, func(t *testing.T, s *site) {
		spec := s.inImage(t, withBusybox+`echo top >top; mkdir etc var; printf 'root:x:0:0::/:/bin/sh\nnode:x:1000:1000::/:/bin/sh' >etc/passwd
			ln -s /etc/passwd etc/group; ln -s /etc/shadow etc/hosts; ln -s /tmp var/tmp; ln -s /etc tmp`,
			`echo /*; cat /top /etc/hosts; id -un; id -Gn; stat -c '%U:%G %Y' /bin /etc/hosts; ulimit -c
			for d in / /bin /etc /dev /../..; do touch "$d/new" 2>/dev/null && echo "wrote in $d"; done
			touch /tmp/a /var/tmp/a /dev/shm/a /out/a && echo tmp
			for p in /proc/[0-9]*; do [ -e "$p/root/usr" ] && echo "$p shows the host"; done
			while read -r name value; do case $name in Cap[IPEA]*|NoNewPrivs:) echo "$value" ;; esac; done </proc/self/status`)
		spec.Mounts, spec.Dir = []sandbox.Mount{{Host: s.out, Inside: "/out", Writable: true}}, "/out"
		s.wantOutput(t, spec, "/bin /dev /etc /out /proc /run /tmp /top /var\ntop\n127.0.0.1 localhost build\n::1 localhost\n"+
			"build\nbuild\nroot:root 0\nroot:root 0\n0\ntmp\n"+strings.Repeat("0000000000000000\n", 4)+"1\n")
	})
}

func TestAnImageSetsVariablesButNotThoseThatMakeBuildsReproducible(t *testing.T) {
	t.Parallel()
	atEachLevelWithImages(t, func(t *testing.T, s *site) {
		spec := s.inImage(t, withBusybox, `echo "$PATH|$TZ|$LC_ALL|$HOME|$SOURCE_DATE_EPOCH|$TEXT|$LD_PRELOAD"`)
		spec.Env = map[string]string{"SOURCE_DATE_EPOCH": "1"}
		spec.Image.Env = map[string]string{
			"PATH": "/opt/bin:/bin", "TZ": "CET", "LC_ALL": "de_DE", "HOME": "/root", "SOURCE_DATE_EPOCH": "2", "TEXT": `a  "$(b)" *`, "not.a.name": "",
			// The loader would complain if one of the host's programs got this. The image's shell is static.
			"LD_PRELOAD": "/missing.so",
		}
		s.wantOutput(t, spec, `/opt/bin:/bin|UTC|C.UTF-8|/build/home|1|a  "$(b)" *|/missing.so`+"\n")
	})
}

func TestNoLibraryOfAnImageIsLoadedBeforeItsShell(t *testing.T) {
	t.Parallel()
	atEachLevelWithImages(t, func(t *testing.T, s *site) {
		files, err := systemFiles()
		if err != nil {
			t.Fatal(err)
		}
		// The loader complains once in each program that it starts with this file.
		spec := s.inImage(t, `cp --parents -Lt . "$@"; ln -s usr/bin usr/lib usr/lib64 .; ln -sf bash bin/sh
			mkdir etc; echo /missing.so >etc/ld.so.preload`, "true", files...)
		spec.Image.Env = map[string]string{"UID": "5"} // read-only in bash
		if result := s.run(t.Context(), spec); !result.OK() || strings.Count(s.log.String(), "/missing.so") != 2 {
			t.Errorf("expected the shell that sets variables and the command; ended with %+v\n%s", result, s.log.String())
		}
	})
}

func TestAnImageWithoutAShellThatRunsIsNamedAsTheCause(t *testing.T) {
	t.Parallel()
	atEachLevelWithImages(t, func(t *testing.T, s *site) {
		for name, image := range map[string]string{
			"no shell":             "true",
			"no loader":            "mkdir bin; cp /bin/sh bin",
			"another architecture": `mkdir bin; printf '\177ELF' >bin/sh; chmod +x bin/sh`,
		} {
			if _, err := s.slot.Run(t.Context(), s.inImage(t, image, "true")); !errors.Is(err, sandbox.ErrNoShell) {
				t.Errorf("%s: %v\n%s", name, err, s.log.String())
			}
		}
	})
}

func TestAnImageWhoseLayoutLeadsToTheHostIsRefused(t *testing.T) {
	t.Parallel()
	atEachLevelWithImages(t, func(t *testing.T, s *site) {
		outside := sandboxtest.Dir(t)
		for _, image := range []string{`ln -s "$1" etc`, `ln -s "$1" var`, "touch $(seq 257)"} {
			if _, err := newImage(t, s, image, outside); !errors.Is(err, sandbox.ErrLayout) {
				t.Errorf("%s: %v", image, err)
			}
		}
		if written, err := os.ReadDir(outside); err != nil || len(written) > 0 {
			t.Errorf("outside the image: %v, %v", written, err)
		}
	})
}

package sandbox_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// isolated lists the levels that must work with the privileges of the tests, strongest first.
func isolated(t *testing.T) []attest.Isolation {
	t.Helper()
	sandboxtest.RequireIsolation(t)
	switch {
	case testkit.Root.Granted() && testkit.Namespaces.Granted():
		return []attest.Isolation{attest.IsolationBwrap, attest.IsolationUID}
	case testkit.Root.Granted():
		return []attest.Isolation{attest.IsolationUID}
	}
	return []attest.Isolation{attest.IsolationUserns}
}

func TestProbeNamesWhatTheKernelRefuses(t *testing.T) {
	t.Parallel()
	report, err := sandbox.Probe(t.Context(), config(t))
	if err != nil {
		t.Fatal(err)
	}
	granted := testkit.Namespaces.Granted()
	if report.Level.AtLeast(attest.IsolationUserns) != granted {
		t.Errorf("bubblewrap works: %v; the probe found %v (%v)", granted, report.Level, report.Err())
	}
	if cause := report.Cause(); (cause == "") != granted || (report.Advice() == "") != granted || strings.Contains(cause, "\n") {
		t.Errorf("level %v has the cause %q and the advice %q", report.Level, cause, report.Advice())
	}
}

func TestProbeRefusesALevelThatLetsABuildReadASecret(t *testing.T) {
	t.Parallel()
	sandboxtest.RequireIsolation(t)
	cfg := config(t)
	// Everybody may read /usr, so naming it a secret makes every level break its promise.
	cfg.Secrets = []string{"/usr/bin/env"}
	report, err := sandbox.Probe(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if report.Level != attest.IsolationNone || !strings.Contains(report.Err().Error(), "can read /usr/bin/env") {
		t.Errorf("got level %v, reasons %v", report.Level, report.Err())
	}
	if _, err := sandbox.Open(t.Context(), cfg); err == nil {
		t.Error("a sandbox that isolates nothing was opened without being named insecure")
	}
	cfg.Insecure = true
	box, err := sandbox.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if box.Level() != attest.IsolationNone {
		t.Errorf("got level %v, want none", box.Level())
	}
}

func TestLevelNoneIsRefusedUnlessInsecureIsNamed(t *testing.T) {
	t.Parallel()
	cfg := config(t)
	cfg.Level = attest.IsolationNone
	if _, err := sandbox.Open(t.Context(), cfg); err == nil {
		t.Error("level none was opened without insecure")
	}
}

func TestBuildReachesAToolchainBelowTmp(t *testing.T) {
	t.Parallel()
	atEachLevel(t, func(t *testing.T, s *site) {
		tools := filepath.Join(sandboxtest.Dir(t), "tools")
		if err := os.Mkdir(tools, 0o755); err != nil {
			t.Fatal(err)
		}
		copyFile(t, "/bin/echo", filepath.Join(tools, "say"))
		spec := s.spec(`"$1/say" found`)
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: tools, Inside: tools})
		spec.Command = append(spec.Command, s.slot.Path(spec.Mounts, tools))
		if result := s.run(t.Context(), spec); !result.OK() || s.log.String() != "found\n" {
			t.Errorf("ended with %+v\n%s", result, s.log.String())
		}
	})
}

func TestABuildInheritsNothingFromTheWorkDirectory(t *testing.T) {
	t.Parallel()
	for _, level := range isolated(t) {
		cfg := config(t)
		const handDown = `setfacl -m default:user:$(id -u):rwx,default:group::rwx "$0" && chmod g+s "$0"`
		if out, err := exec.Command("sh", "-c", handDown, cfg.WorkDir).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		s := enter(t, testkit.Must(sandbox.WithoutProbe(cfg, level)))
		// ls marks a file that has an ACL with a plus sign.
		spec := s.spec(`cd "$1" && umask 022 && mkdir dir && touch file && stat -c %a dir file && ! ls -ld . dir file | grep '^[^ ]*+'`)
		spec.Command = append(spec.Command, s.slot.Path(spec.Mounts, "/out"))
		s.wantOutput(t, spec, "755\n644\n")
	}
}

func config(t *testing.T) sandbox.Config {
	t.Helper()
	return sandboxtest.Config(sandboxtest.Dir(t))
}

// copyFile leaves the writing to another process. A program cannot be run while it is open for
// writing, as it would be in each process that a parallel test is just starting.
func copyFile(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "/usr/bin/install", from, to).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// site is one slot with an output directory, /out.
type site struct {
	t    *testing.T
	box  *sandbox.Sandbox
	slot *sandbox.Slot
	out  string
	log  bytes.Buffer
}

// atEachLevel runs test at every level that promises isolation to an agent with this uid.
func atEachLevel(t *testing.T, test func(t *testing.T, s *site)) {
	for _, level := range isolated(t) {
		t.Run(string(level), func(t *testing.T) { test(t, newSite(t, level)) })
	}
}

func newSite(t *testing.T, level attest.Isolation) *site {
	t.Helper()
	box := testkit.Must(sandbox.WithoutProbe(config(t), level))
	box.MeasureDiskEvery(50 * time.Millisecond)
	return enter(t, box)
}

// neighbour is a second build of the same agent.
func (s *site) neighbour() *site { return enter(s.t, s.box) }

func enter(t *testing.T, box *sandbox.Sandbox) *site {
	t.Helper()
	slot, err := box.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := slot.Close(); err != nil {
			t.Error(err)
		}
	})
	out, err := slot.Dir("out", sandbox.BuildWrites)
	if err != nil {
		t.Fatal(err)
	}
	return &site{t: t, box: box, slot: slot, out: out}
}

func (s *site) spec(script string, args ...string) sandbox.Spec {
	s.log.Reset()
	return sandbox.Spec{
		Command: append([]string{"/bin/bash", "-c", script, "bash"}, args...),
		Mounts:  []sandbox.Mount{{Host: s.out, Inside: "/out", Writable: true}},
		Log:     &s.log,
		Timeout: 30 * time.Second,
		// So a test of uniform commands can run other tests as its subtests.
		Uniform: strings.Contains(s.t.Name(), "Uniform"),
	}
}

func (s *site) run(ctx context.Context, spec sandbox.Spec) sandbox.Result {
	s.t.Helper()
	result, err := s.slot.Run(ctx, spec)
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.log.String())
	}
	return result
}

// output runs a script that must succeed and returns what it printed.
func (s *site) output(script string, args ...string) string {
	s.t.Helper()
	result := s.run(s.t.Context(), s.spec(script, args...))
	if !result.OK() {
		s.t.Fatalf("ended with %+v\n%s", result, s.log.String())
	}
	return s.log.String()
}

func TestABuildCannotReachTheSSHAgent(t *testing.T) {
	agent := sshagenttest.New(t)
	t.Setenv("SSH_AUTH_SOCK", agent.Socket)
	for _, level := range isolated(t) {
		cfg := config(t)
		cfg.Level, cfg.Sockets = level, []string{agent.Socket}
		box, err := sandbox.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		got := enter(t, box).output(`env | grep SSH_; SSH_AUTH_SOCK=$1 ssh-add -l 2>&1; true`, agent.Socket)
		if !strings.HasPrefix(got, "Error connecting to agent") {
			t.Errorf("level %s: the build printed %q, expected no variable and no connection", level, got)
		}
	}
}

func TestALevelThatLetsABuildReachASocketIsRefused(t *testing.T) {
	t.Parallel()
	open, link := sandboxtest.Dir(t), filepath.Join(t.TempDir(), "link")
	missing := filepath.Join(open, "later", "socket") // as while its agent is restarted
	if err := os.Symlink(filepath.Dir(missing), link); err != nil {
		t.Fatal(err)
	}
	for _, level := range append(isolated(t), attest.IsolationNone) {
		for _, socket := range []string{missing, filepath.Join(link, "socket"), "@abstract"} {
			cfg := config(t)
			cfg.Level, cfg.Insecure, cfg.ReadOnly, cfg.Sockets = level, true, []string{open}, []string{socket}
			if _, err := sandbox.Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "socket") {
				t.Errorf("level %s, socket %s: error %v, expected a refusal", level, socket, err)
			}
		}
	}
}

func TestNoCommandRunsOnceASocketCanBeReached(t *testing.T) {
	t.Parallel()
	for _, level := range isolated(t) {
		dir := sandboxtest.Dir(t)
		if err := os.Chmod(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		cfg := config(t)
		cfg.Level, cfg.Sockets = level, []string{filepath.Join(dir, "socket")}
		box, err := sandbox.Open(t.Context(), cfg)
		if err == nil {
			err = os.Chmod(dir, 0o711)
		}
		if err != nil {
			t.Fatal(err)
		}
		s := enter(t, box)
		spec := s.spec("true")
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: dir, Inside: "/tools"})
		if _, err := s.slot.Run(t.Context(), spec); err == nil || !strings.Contains(err.Error(), "could connect") {
			t.Errorf("level %s: error %v, expected a refusal", level, err)
		}
	}
}

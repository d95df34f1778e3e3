//go:build long

package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/image/imagetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// localBuild is a run of reprosign build with the tools of this machine.
type localBuild struct {
	status int
	said   string // standard output, then standard error
	cache  string
}

// buildLocally also writes standard error to watcher.
func buildLocally(ctx context.Context, t *testing.T, watcher io.Writer, args ...string) localBuild {
	t.Helper()
	b := localBuild{cache: t.TempDir()}
	var stdout, stderr bytes.Buffer
	args = append([]string{"build", "--no-environment", "--cache", b.cache}, args...)
	b.status = run(ctx, args, nil, &stdout, io.MultiWriter(&stderr, watcher), []string{"GOPROXY=" + os.Getenv("GOPROXY")})
	b.said = stdout.String() + stderr.String()
	for _, dir := range []string{"scratch", "work"} {
		if left, _ := os.ReadDir(filepath.Join(b.cache, "build", dir)); len(left) > 0 {
			t.Errorf("%s is left in %s", left[0].Name(), dir)
		}
	}
	return b
}

func (b localBuild) expect(t *testing.T, status int, texts ...string) {
	t.Helper()
	if b.status != status {
		t.Fatalf("exit status: got %d, want %d\n%s", b.status, status, b.said)
	}
	for _, text := range texts {
		if !strings.Contains(b.said, text) {
			t.Errorf("%q is missing in:\n%s", text, b.said)
		}
	}
}

func projectWith(t *testing.T, command string) *gitsourcetest.Repository {
	t.Helper()
	return gitsourcetest.New(t, map[string]string{".reprosign.yaml": "name: hello\noutputs: ['*.txt']\ncommand: |\n  " + command + "\n"})
}

func TestLongBuildOnceGivesTheFilesAndDoesNotCallThemReproducible(t *testing.T) {
	t.Parallel()
	r := projectWith(t, "head -c 16 /dev/urandom | base64 >random.txt")
	r.Tag("v1.0")
	out := t.TempDir()
	b := buildLocally(t.Context(), t, io.Discard, r.Dir+"@v1.0", "--once", "--out", out)
	b.expect(t, failure.OK, "  random.txt\n", "ok: built 1 file once")
	for _, claim := range []string{"reproduc", "both builds", "same"} {
		if strings.Contains(b.said, claim) {
			t.Errorf("got %q in:\n%s", claim, b.said)
		}
	}
	_, err := os.Stat(filepath.Join(out, "random.txt"))
	testkit.Check(t, err)
}

func TestLongBuildUsesOnlyTheBuildFileOfWhatIsUncommitted(t *testing.T) {
	t.Parallel()
	lib := gitsourcetest.New(t, map[string]string{"b": "submodule\n"})
	r := gitsourcetest.New(t, map[string]string{"a": "committed\n"})
	r.Submodule("lib", lib)
	for name, content := range map[string]string{"a": "changed\n", ".reprosign.yaml": "command: cat a lib/b >out.txt\noutputs: [out.txt]\n"} {
		testkit.Check(t, os.WriteFile(filepath.Join(r.Dir, name), []byte(content), 0o644))
	}
	state := func() string { return r.Git("for-each-ref") + r.Git("status", "--porcelain") }
	before, out := state(), t.TempDir()
	testkit.Check(t, os.WriteFile(filepath.Join(out, "out.txt"), []byte("older"), 0o644))
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--out", out).
		expect(t, failure.OK, "  out.txt\n", ".reprosign.yaml is not committed", "0.0.0 from HEAD", "or pass --version", "commit and tag first",
			"out.txt, which had other content")
	if got, err := os.ReadFile(filepath.Join(out, "out.txt")); string(got) != "committed\nsubmodule\n" {
		t.Errorf("got %q, %v", got, err)
	}
	if after := state(); after != before {
		t.Errorf("the repository changed from\n%s\nto\n%s", before, after)
	}
}

func TestLongBuildOfAnUntaggedCommitHasTheVersionOfTheProject(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{
		".reprosign.yaml":    "name: hello\ncommand: git archive -o hello-1.4.tar.gz HEAD hello-1.4\noutputs: ['*.gz']\n",
		"hello-1.4/PKG-INFO": "Metadata-Version: 2.1\nName: hello\nVersion: 1.4\n",
	})
	buildLocally(t.Context(), t, io.Discard, r.Dir).expect(t, failure.OK, "hello 1.4 from HEAD", "  hello-1.4.tar.gz\n")
}

func TestLongBuildShowsATimeStamp(t *testing.T) {
	t.Parallel()
	r := projectWith(t, `echo "built at $(date -d @$(($(date +%s) / 2 * 2)) +%T)" >stamp.txt; echo a >same.txt; echo a >"at-$(date +%s).txt"`)
	out := filepath.Join(t.TempDir(), "dist")
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--out", out).
		expect(t, failure.Refused, "-built at", "+built at", "differs: stamp.txt", "same: same.txt", "only in the second build: at-",
			"likely cause: Only a date differs, in stamp.txt", "SOURCE_DATE_EPOCH")
	if _, err := os.Stat(out); err == nil {
		t.Error("files that do not reproduce were written to --out")
	}
}

func TestLongBuildThatFailsShowsTheEndOfItsLog(t *testing.T) {
	t.Parallel()
	b := buildLocally(t.Context(), t, io.Discard, projectWith(t, `seq 1000; printf 'broken \033[2J'; exit 7`).Dir)
	b.expect(t, failure.Failed, "  1000\n  broken ", "status 7", "the whole log is in "+b.cache)
	if strings.Count(b.said, "see the build log") != 1 {
		t.Errorf("the remedy is not given once in:\n%s", b.said)
	}
	if strings.Contains(b.said, "  900\n") || strings.Contains(b.said, "\x1b") {
		t.Errorf("more than the end, or a control character, is in %q", b.said)
	}
}

// onText calls a function when a text is written.
type onText struct {
	text string
	call func()
}

func (w onText) Write(data []byte) (int, error) {
	if bytes.Contains(data, []byte(w.text)) {
		w.call()
	}
	return len(data), nil
}

func TestLongBuildThatIsInterruptedLeavesNothing(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	b := buildLocally(ctx, t, onText{"running", interrupt}, projectWith(t, "echo running; tail -f /dev/null").Dir, "--verbose")
	b.expect(t, failure.Interrupted)
	if left, _ := os.ReadDir(filepath.Join(b.cache, "build", "results")); len(left) > 0 {
		t.Errorf("results %s are left", left[0].Name())
	}
}

// A project's own CI can claim its programs only if this holds.
func TestLongBuildOfGoProgramsEqualsThatOfTheGoCommand(t *testing.T) {
	t.Parallel()
	toolchain, _, _ := strings.Cut(runtime.Version(), " ")
	r := gitsourcetest.New(t, map[string]string{
		"go.mod":            "module example.org/hello\n\ngo 1.21\n\ntoolchain " + toolchain + "\n",
		"cmd/greet/main.go": "package main\n\nfunc main() { println(\"hello\") }\n",
	})
	r.Commit(map[string]string{"README": "The developer's clone has more history than the build.\n"})
	r.Tag("v1.2.3")
	out, own := t.TempDir(), filepath.Join(t.TempDir(), "greet")
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--out", out).expect(t, failure.OK, "-1.2.3.tar.gz\n")

	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", own, "./cmd/greet")
	build.Dir, build.Env = r.Dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=auto")
	if said, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	want, err := os.ReadFile(own)
	testkit.Check(t, err)
	got, err := os.ReadFile(filepath.Join(out, "greet_v1.2.3_linux_"+runtime.GOARCH))
	if err != nil || !bytes.Equal(got, want) || !bytes.Contains(got, []byte("vcs.revision="+r.Head())) {
		t.Errorf("the program is not that of go build, with its commit: %v", err)
	}
}

func TestLongBuildUsesTheImageOfTheBuildFile(t *testing.T) {
	t.Parallel()
	image := imagetest.NewRegistry(t).Add([]string{"FROM=the image"}, imagetest.Busybox(t))
	r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": "image: " + image + "\ncommand: echo $FROM | tee a\noutputs: [a]\n"})
	r.Tag("v1.2")
	b := buildLocally(t.Context(), t, io.Discard, r.Target("v1.2"), "--verbose")
	b.expect(t, failure.OK, "  the image\n", "1.2 from tag v1.2")
	if status := run(t.Context(), []string{"build", "--clear-cache", "--cache", b.cache}, nil, io.Discard, io.Discard, nil); status != failure.OK {
		t.Errorf("--clear-cache: exit status %d", status)
	}
	if left, _ := os.ReadDir(filepath.Join(b.cache, "build")); len(left) > 0 {
		t.Errorf("%s is left in the cache", left[0].Name())
	}
}

func TestLongBuildSaysWhichSystemsRunADynamicProgram(t *testing.T) {
	t.Parallel()
	// The program links against a stub of glibc, so that its needs do not depend on this machine.
	const compile = `echo 'void f(void) {}' >c.c; echo "GLIBC_$v { global: f; };" >c.map; echo 'void f(void); void _start(void) { f(); }' >main.c
  gcc -shared -nostdlib -Wl,-soname,libc.so.6,--version-script,c.map -o libc.so.6 c.c; gcc -nostdlib -o hello-1.0.txt main.c ./libc.so.6`
	for _, test := range []struct{ name, command, want string }{
		{"static", "echo 'void _start(void) {}' | gcc -static -nostdlib -o hello-1.0.txt -x c -", ""},
		{"common", "v=2.34; " + compile, "note: hello needs glibc 2.34, so it runs on Debian 12, Ubuntu 22.04, RHEL 9 and later\n"},
		{"as in Debian 12", "v=2.36; " + compile, "note: hello needs glibc 2.36, so it runs on Debian 12, Ubuntu 24.04, RHEL 10 and later\n" +
			"hint: to reach older systems, link statically, or name an image with an older glibc in .reprosign.yaml\n"},
		{"as in Debian 13", "v=2.38; " + compile, "note: hello needs glibc 2.38, so it runs on Debian 13, Ubuntu 24.04, RHEL 10 and later\n" +
			"hint: to reach older systems, build on Debian 12: try reprosign build --debian bookworm; for releases, run " +
			"reprosign policy edit --suite SUITE --debian bookworm --key KEY, export the trust files again, and commit the new keyring\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			r := projectWith(t, test.command)
			r.Tag("v1.0")
			var stderr bytes.Buffer
			buildLocally(t.Context(), t, &stderr, r.Dir+"@v1.0", "--once", "--out", t.TempDir()).expect(t, failure.OK)
			if _, got, _ := strings.Cut(stderr.String(), "no second build to compare\n"); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestLongBuildRefusesASlipUnlessItRepeatsARelease(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": "checksums: no"})
	buildLocally(t.Context(), t, io.Discard, r.Dir).expect(t, failure.Usage, "checksums: no would be used as a name", "--rules")
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--rules", "2", "--once").expect(t, failure.OK)
	buildLocally(t.Context(), t, io.Discard, r.Dir, "--rules", "1").expect(t, failure.Usage, "no new votes")
}

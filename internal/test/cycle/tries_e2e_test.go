//go:build e2e

package cycle_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// securityUpdate is an installation whose suite has a security update of hello, and one of its compiler.
type securityUpdate struct {
	*harness.Installation

	program, home    string
	pool             string // directory with the published package
	published, other harness.Built
}

func newSecurityUpdate(t *testing.T, program string, more ...apttest.Package) *securityUpdate {
	t.Helper()
	main, security := apttest.New(t, "trixie"), apttest.New(t, "trixie-security")
	main.Stock(t)
	security.Policy.With = []string{"trixie"}
	security.Add(t, apttest.Package{Name: "gcc", Version: "5:1"})
	security.AddSource(t, apttest.Source{Name: "hello", Version: "1.0"})
	for _, p := range more {
		security.Add(t, p)
	}
	_, deb := security.Add(t, apttest.Package{Name: "hello", Version: "1.0"})
	artifact, state, err := attest.HashArtifact(bytes.NewReader(deb), "hello_1.0_amd64.deb", "deb")
	var keyring []byte
	for _, a := range []*apttest.Archive{main, security} {
		a.Publish(t, time.Now())
		key, unread := os.ReadFile(a.Keyring)
		keyring, err = append(keyring, key...), errors.Join(err, unread)
	}
	u := &securityUpdate{
		program: program, home: t.TempDir(), pool: filepath.Join(security.Dir, "pool"),
		published: harness.Built{Files: [][]byte{deb}, Artifacts: attest.Artifacts{artifact}, States: []attest.State{state}},
		other:     harness.Build(t, "1.0", "", artifact.Name),
		Installation: harness.Start(t, harness.Options{RetryAfter: time.Millisecond, Change: func(p *policy.Policy) {
			p.Suites[0].Backends = []string{"debian"}
			p.Archives, p.Suites[0].Archives = []policy.Archive{main.Policy, security.Policy}, []string{"trixie", "trixie-security"}
		}}),
	}
	trust, unwritten := json.Marshal(u.Pinned)
	if err := errors.Join(
		err, unwritten, os.WriteFile(filepath.Join(u.home, "trust"), trust, 0o600), os.WriteFile(filepath.Join(u.home, "keyring"), keyring, 0o600),
		config.WriteKey(filepath.Join(u.home, "key"), evidencetest.Ed25519("publisher "+u.Publisher.Name())),
	); err != nil {
		t.Fatal(err)
	}
	return u
}

func (u *securityUpdate) command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	return u.connected(t, append(args, "--suite", evidencetest.Suite, "--arch=amd64", "--key=key", "--trust=trust", "--archive-keyring=keyring", "--cache=cache")...)
}

// connected returns a command that has only the publisher's connection.
func (u *securityUpdate) connected(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), u.program, append(args, "--name", u.Publisher.Name(),
		"--nats-url", u.URL, "--nats-seed", u.Seeds[bus.Identity{Role: bus.RolePublisher, Name: u.Publisher.Name()}])...)
	cmd.Dir = u.home
	return cmd
}

// wantOutput runs a command, which must end with a status and print a text.
func wantOutput(t *testing.T, cmd *exec.Cmd, status int, text string) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !bytes.Contains(out, []byte(text)) {
		t.Errorf("%q: %v, want status %d and %q in:\n%s", cmd.Args[1:3], err, status, text, out)
	}
}

// imports runs import, which must request so many releases.
func (u *securityUpdate) imports(t *testing.T, want int) []attest.Digest {
	t.Helper()
	cmd := u.command(t, "import", "-o", "json")
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	var did struct {
		Releases []attest.Digest `json:"releases"`
	}
	if err := errors.Join(err, json.Unmarshal(out, &did)); err != nil || len(did.Releases) != want {
		t.Fatalf("want %d releases, got %s: %v", want, out, err)
	}
	return did.Releases
}

// requestOf waits until a release is open.
func (u *securityUpdate) requestOf(t *testing.T, release attest.Digest) bus.SubmitRequest {
	t.Helper()
	u.AwaitState(t, release, bus.StateBuilding)
	reply, err := u.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Task: true})
	testkit.Check(t, err)
	return bus.SubmitRequest{Request: reply.Task.Request}
}

func (u *securityUpdate) allFail(t *testing.T, release attest.Digest, outcome attest.Outcome) {
	t.Helper()
	request := u.requestOf(t, release)
	for i := range u.Rebuilders {
		u.Report(t, release, i, request, outcome, nil)
	}
}

func (u *securityUpdate) allBuild(t *testing.T, release attest.Digest, b harness.Built, want bus.State) {
	t.Helper()
	u.AwaitState(t, release, bus.StateBuilding)
	u.VoteAll(t, release, b)
	u.AwaitState(t, release, want)
}

func TestE2EAPublishedPackageIsTriedInOtherWaysAfterAConflict(t *testing.T) {
	t.Parallel()
	program := harness.BuildCommand(t, t.TempDir())
	t.Run("by import, three times at most", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		first := u.imports(t, 1)[0]
		u.allBuild(t, first, u.other, bus.StateConflict)
		second := u.imports(t, 1)[0]
		u.allFail(t, second, attest.BuildFailed)
		u.AwaitState(t, second, bus.StateConflict)
		third := u.imports(t, 1)[0]
		if request := u.requestOf(t, third).Request.Payload; bytes.Contains(request, []byte("nocheck")) {
			t.Errorf("the tests do not run: %s", request)
		}
		u.allBuild(t, third, u.other, bus.StateConflict)
		u.imports(t, 0)

		for name, release := range map[string]attest.Digest{first.Short(): first, "hello=1.0": third, "pkg:deb/debian/hello@1.0?arch=amd64": third} {
			wantOutput(t, u.connected(t, "status", name), 0, "release   "+release.String())
		}
		wantOutput(t, u.connected(t, "status", "pkg:deb/ubuntu/hello"), 1, "vendor")
		wantOutput(t, u.connected(t, "retry", "hello=1.0", "--key=key"), 2, "has 3 matches")
		wantOutput(t, u.connected(t, "retry", third.Short(), "--key=key"), 0, "is release "+third.String())
	})
	t.Run("which is no failure if nothing else can be requested", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		u.allBuild(t, u.imports(t, 1)[0], u.other, bus.StateConflict)
		wantOutput(t, u.command(t, "import", "pkg:deb/debian/unknown"), 0, "Requested 1 further try, 1 could not be requested.")
	})
	t.Run("also of a later attempt", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		first := u.imports(t, 1)[0]
		u.allFail(t, first, attest.InfraError)
		second := u.Await(t, first, "followed by another attempt", func(s *harness.Status) bool { return s.Newest != first }).Newest
		u.allBuild(t, second, u.other, bus.StateConflict)
		u.allBuild(t, u.imports(t, 1)[0], u.published, bus.StateSigned)
	})
	t.Run("also after a fault of the mirror", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		u.allBuild(t, u.imports(t, 1)[0], u.other, bus.StateConflict)
		testkit.Check(t, os.Rename(u.pool, u.pool+".away"))
		u.imports(t, 0)
		testkit.Check(t, os.Rename(u.pool+".away", u.pool))
		u.imports(t, 1)
	})
	t.Run("unless rebuilders differ from one another", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		release := u.imports(t, 1)[0]
		u.AwaitState(t, release, bus.StateBuilding)
		for _, key := range u.Rebuilders {
			u.Publish(t, key.Name(), u.Statement(t, release, key, harness.Build(t, "1.0", key.Name(), u.other.Artifacts[0].Name)))
		}
		u.AwaitState(t, release, bus.StateConflict)
		u.imports(t, 0)
	})
	t.Run("by submit, if it waits", func(t *testing.T) {
		t.Parallel()
		u := newSecurityUpdate(t, program)
		cmd := u.command(t, "submit", "pkg:deb/debian/hello", "--wait", "--timeout", testkit.Patience.String())
		cmd.Stdout = t.Output()
		said, err := cmd.StderrPipe()
		testkit.Check(t, errors.Join(err, cmd.Start()))
		var releases []attest.Digest
		for lines := bufio.NewScanner(said); lines.Scan(); {
			t.Log(lines.Text())
			release, err := attest.ParseDigest(regexp.MustCompile(`[0-9a-f]{64}`).FindString(lines.Text()))
			if err != nil || slices.Contains(releases, release) {
				continue
			}
			releases = append(releases, release)
			if len(releases) == 1 {
				u.allBuild(t, release, u.other, bus.StateConflict)
			} else {
				u.allBuild(t, release, u.published, bus.StateSigned)
			}
		}
		if err := cmd.Wait(); err != nil || len(releases) != 2 {
			t.Errorf("after %d releases: %v", len(releases), err)
		}
	})
}

func TestE2EEachResultOfASourceWithTwoBuildsNamesItsBuild(t *testing.T) {
	t.Parallel()
	doc := apttest.Package{Name: "hello-doc", Version: "1.0", Architecture: "all", Source: "hello"}
	u := newSecurityUpdate(t, harness.BuildCommand(t, t.TempDir()), doc)
	releases := u.imports(t, 2)
	u.allBuild(t, releases[0], u.published, bus.StateSigned)
	u.AwaitState(t, releases[1], bus.StateBuilding)
	for _, key := range u.Rebuilders {
		u.Publish(t, key.Name(), u.Statement(t, releases[1], key, harness.Build(t, "1.0", key.Name(), "hello-doc_1.0_all.deb")))
	}
	u.AwaitState(t, releases[1], bus.StateConflict)
	for _, want := range []string{"ok: hello 1.0 amd64, build any (stable): signed", "error: hello 1.0 amd64, build all (stable) will not be signed"} {
		wantOutput(t, u.command(t, "submit", "pkg:deb/debian/hello", "--wait", "--timeout=0"), 3, want)
		wantOutput(t, u.connected(t, "wait", "hello=1.0", "--trust=trust", "--timeout=0"), 3, want)
	}
}

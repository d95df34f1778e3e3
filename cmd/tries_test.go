package cmd_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/archive/archivetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
)

// securityUpdate is a house whose suite has a security update of hello, and one of its compiler.
type securityUpdate struct {
	*house

	program, home    string
	pool             string // directory with the published package
	published, other built
}

func newSecurityUpdate(t *testing.T, program string) *securityUpdate {
	t.Helper()
	main, security := archivetest.New(t, "trixie"), archivetest.New(t, "trixie-security")
	main.Stock(t)
	security.Policy.With = []string{"trixie"}
	security.Add(t, archivetest.Package{Name: "gcc", Version: "5:1"})
	security.AddSource(t, archivetest.Source{Name: "hello", Version: "1.0"})
	_, deb := security.Add(t, archivetest.Package{Name: "hello", Version: "1.0"})
	artifact, state, err := attest.HashArtifact(bytes.NewReader(deb), "hello_1.0_amd64.deb", "deb")
	var keyring []byte
	for _, a := range []*archivetest.Archive{main, security} {
		a.Publish(t, time.Now())
		key, unread := os.ReadFile(a.Keyring)
		keyring, err = append(keyring, key...), errors.Join(err, unread)
	}
	u := &securityUpdate{
		program: program, home: t.TempDir(), pool: filepath.Join(security.Dir, "pool"),
		published: built{[][]byte{deb}, attest.Artifacts{artifact}, []attest.State{state}}, other: build(t, "1.0", "", artifact.Name),
		house: newHouse(t, houseOptions{retryAfter: time.Millisecond, change: func(p *policy.Policy) {
			p.Suites[0].Backends = []string{"debian"}
			p.Archives, p.Suites[0].Archives = []policy.Archive{main.Policy, security.Policy}, []string{"trixie", "trixie-security"}
		}}),
	}
	trust, unwritten := json.Marshal(u.pinned)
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
	cmd := exec.CommandContext(t.Context(), u.program, append(args,
		"--suite", evidencetest.Suite, "--arch=amd64", "--key=key", "--trust=trust", "--archive-keyring=keyring", "--cache=cache", "--name", u.Publisher.Name(),
		"--nats-url", u.url, "--nats-seed", u.seeds[bus.Identity{Role: bus.RolePublisher, Name: u.Publisher.Name()}])...)
	cmd.Dir = u.home
	return cmd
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
	u.awaitState(t, release, coordinator.Building)
	reply, err := u.publisher.Status(t.Context(), bus.StatusRequest{Release: release, Task: true})
	if err != nil {
		t.Fatal(err)
	}
	return bus.SubmitRequest{Request: reply.Task.Request}
}

func (u *securityUpdate) allFail(t *testing.T, release attest.Digest, outcome attest.Outcome) {
	t.Helper()
	request := u.requestOf(t, release)
	for i := range u.Rebuilders {
		u.report(t, release, i, request, outcome, nil)
	}
}

func (u *securityUpdate) allBuild(t *testing.T, release attest.Digest, b built, want coordinator.State) {
	t.Helper()
	u.awaitState(t, release, coordinator.Building)
	u.voteAll(t, release, b)
	u.awaitState(t, release, want)
}

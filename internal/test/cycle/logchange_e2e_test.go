//go:build e2e

package cycle_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// terminal is where an operator of the installation types commands.
type terminal struct {
	program, dir, url string
	environ           []string
}

// newTerminal builds the command and gives it a publisher's connection, the
// admins' keys, the policy in force, and a dashboard to look at.
func newTerminal(t *testing.T, h *harness.Installation) *terminal {
	t.Helper()
	dir := t.TempDir()
	o := &terminal{program: harness.BuildCommand(t, dir), dir: dir}
	server := h.StartDashboard(t)
	o.url = server.URL
	// The bus restarts after a policy.
	o.environ = append(h.PublisherEnv(), "HOME="+dir, "REPROSIGN_NATS_PATIENCE="+testkit.Patience.String())
	for _, admin := range h.Admins {
		testkit.Check(t, config.WriteKey(filepath.Join(dir, admin.Name()+".pem"), evidencetest.Ed25519("admin "+admin.Name())))
	}
	data, err := h.Envelope.Encode()
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "policy.json"), data, 0o600))
	return o
}

// types runs reprosign and wants an exit status. What it printed is returned.
func (o *terminal) types(t *testing.T, want int, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, told bytes.Buffer
	cmd := exec.CommandContext(t.Context(), o.program, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = o.dir, o.environ, &out, &told
	var exit *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	if got := cmd.ProcessState.ExitCode(); got != want {
		t.Fatalf("%s: exit status %d, want %d\n%s%s", strings.Join(args, " "), got, want, &out, &told)
	}
	return out.String(), told.String()
}

func (o *terminal) read(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(o.dir, name))
	testkit.Check(t, err)
	return data
}

// signRelease takes a release of a version through the whole cycle, from the policy
// that was pinned first.
func signRelease(t *testing.T, h *harness.Installation, version string) (b harness.Built, bundle []byte) {
	t.Helper()
	b = harness.Build(t, version, "")
	release := h.Submit(t, h.Request(t, version, nil))
	h.VoteAll(t, release, b)
	h.AwaitState(t, release, bus.StateSigned)
	return b, bundleOf(t, h, release)
}

func bundleOf(t *testing.T, h *harness.Installation, release attest.Digest) []byte {
	t.Helper()
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Evidence: true})
	testkit.Check(t, err)
	return reply.Evidence
}

// changeLog changes the log's key by the documented commands while one release is
// not signed yet, and checks that nobody loses anything by it.
func changeLog(t *testing.T, verb, origin string) {
	t.Helper()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	o := newTerminal(t, h)
	first := h.Pinned
	watch := []string{"log", "monitor", "--once", "--state", "monitor", "--trust", "policy.json", "--patience-expiry", "1s", "--log-level", "error", o.url}
	old, oldBundle := signRelease(t, h, "1.0")
	o.types(t, 0, watch...)

	next, err := harness.LaterKey(origin)
	testkit.Check(t, err)
	o.types(t, 0, "log", verb, o.url, "--policy", "policy.json", "--key", next.VerifierKey.String(), "--out", "policy-2.yaml")
	o.types(t, 0, "policy", "sign", "--yes", "policy-2.yaml", "--previous", "policy.json", "--key", "admin-1.pem", "--out", "policy-2.json")
	o.types(t, 0, "policy", "sign", "--yes", "policy-2.json", "--previous", "policy.json", "--key", "admin-2.pem", "--out", "policy-2.json", "--force")
	change := []string{"log", "switch", o.url, "--policy", "policy.json", "--next", "policy-2.json", "--dir", "record"}

	// A release that is logged and not signed is in the way, and in nothing else's.
	h.Device.Fail(harness.ErrDeviceUnavailable)
	waiting := h.Submit(t, h.Request(t, "2.0", nil))
	h.VoteAll(t, waiting, harness.Build(t, "2.0", ""))
	h.AwaitState(t, waiting, bus.StateLogged)
	if _, told := o.types(t, 1, change...); !strings.Contains(told, "release "+waiting.String()+", is logged") {
		t.Errorf("the release in the way is not named: %s", told)
	}
	h.Device.Recover()
	told, _ := o.types(t, 0, append(change, "--wait")...)
	if !strings.Contains(told, "ok: it continues the last checkpoint under the old key") {
		t.Errorf("log switch says: %s", told)
	}
	h.AwaitState(t, waiting, bus.StateSigned)

	second, err := attest.ParseEnvelope(bytes.TrimSpace(o.read(t, "policy-2.json")))
	testkit.Check(t, err)
	h.Use(t, second)
	<-h.Admitted
	young, bundle := signRelease(t, h, "3.0")
	h.Verify(t, bundle, young)
	h.Verify(t, oldBundle, old)
	parsed, err := evidence.Parse(bundle)
	testkit.Check(t, err)
	if report, err := evidence.Verify(parsed, evidence.Trust{Policy: first}); err != nil || report.Origin != origin || report.Unwitnessed {
		t.Errorf("evidence made afterwards: %+v, %v", report, err)
	}
	o.wantContinuation(t, h, next)

	// Whoever has followed the log goes on, and whoever begins now sees all of it.
	if told, _ := o.types(t, 0, watch...); !regexp.MustCompile(`(?m)^note: .*policy 2`).MatchString(told) || strings.Contains(told, "alarm") {
		t.Errorf("the monitor says: %s", told)
	}
	for _, trust := range []string{"policy.json", "policy-2.json"} {
		o.types(t, 0, "log", "verify", o.url, "--trust", trust)
	}
}

// wantContinuation checks the record as a stranger would, with the two
// verifier keys and a library.
func (o *terminal) wantContinuation(t *testing.T, h *harness.Installation, next attest.SigningKey) {
	t.Helper()
	last, err := translog.OpenCheckpoint(o.read(t, "record/last-checkpoint"), h.Log.Key.VerifierKey)
	testkit.Check(t, err)
	c, err := translog.ParseAddCheckpoint(o.read(t, "record/continuation"))
	testkit.Check(t, err)
	newer, err := translog.OpenCheckpoint(c.Checkpoint, next.VerifierKey)
	if err != nil || c.Old != last.Size || !bytes.Equal(c.Checkpoint, o.read(t, "record/first-checkpoint")) {
		t.Fatalf("continuation of %d entries, last were %d: %v", c.Old, last.Size, err)
	}
	if err := tlog.CheckTree(c.Proof, newer.Size, newer.Root, last.Size, last.Root); err != nil {
		t.Error(err)
	}
	if last.Size >= newer.Size || last.Size < 6 { // two releases of three entries each
		t.Errorf("the log went from %d to %d entries", last.Size, newer.Size)
	}
}

func TestE2ETheLogsKeyIsRotatedByCommandsAndTheInstallationGoesOnSigning(t *testing.T) {
	t.Parallel()
	changeLog(t, "rotate", evidencetest.Origin)
}

func TestE2EALogIsEndedAndTheNextOneOpenedByCommandsAndTheInstallationGoesOnSigning(t *testing.T) {
	t.Parallel()
	changeLog(t, "end", harness.NextOrigin)
}

// What the manual says about a key that was stolen.
func TestE2EWhatAChangeAtOnceLeavesUnsignedIsNamedAndCanBeRequestedAgain(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Witnesses: 3})
	o := newTerminal(t, h)
	h.Device.Fail(harness.ErrDeviceUnavailable)
	stranded, b := h.Submit(t, h.Request(t, "1.0", nil)), harness.Build(t, "1.0", "")
	h.VoteAll(t, stranded, b)
	h.AwaitState(t, stranded, bus.StateLogged)
	h.StopSigner() // so that it is still logged when the command lists it

	next, err := harness.LaterKey(harness.NextOrigin)
	testkit.Check(t, err)
	o.types(t, 0, "log", "end", o.url, "--policy", "policy.json", "--key", next.VerifierKey.String(), "--out", "policy-2.yaml")
	o.types(t, 0, "policy", "sign", "--yes", "policy-2.yaml", "--previous", "policy.json", "--key", "admin-1.pem", "--key", "admin-2.pem", "--out", "policy-2.json")
	_, told := o.types(t, 0, "log", "switch", o.url, "--policy", "policy.json", "--next", "policy-2.json", "--dir", "record", "--at-once")
	if !strings.Contains(told, "release "+stranded.String()+", is logged, and must be built again: the coordinator opens its next attempt") {
		t.Errorf("what is stranded is not named: %s", told)
	}
	second, err := attest.ParseEnvelope(bytes.TrimSpace(o.read(t, "policy-2.json")))
	testkit.Check(t, err)
	h.Use(t, second)
	<-h.Admitted
	h.Device.Recover()
	h.StartSigner(t)
	release := nextAttempt(t, h, stranded)
	h.VoteAll(t, release, b)
	h.AwaitState(t, release, bus.StateSigned)
	h.Verify(t, bundleOf(t, h, release), b)
	h.Pinned = second // by somebody who comes now, and knows the old log from the bundle alone
	h.Verify(t, bundleOf(t, h, release), b)
	o.types(t, 0, "log", "verify", o.url, "--trust", "policy.json")
}

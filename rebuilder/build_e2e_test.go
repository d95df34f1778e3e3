//go:build e2e

package rebuilder_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// withoutRetries makes the first attempt the last. Otherwise a build goes on into the next attempt.
func withoutRetries(p *policy.Policy) { p.Suites[0].Retries = 0 }

func TestE2EABuildIsCutOffBeforeItsReleasesDeadline(t *testing.T) {
	t.Parallel()
	h := newFixture(t, withoutRetries)
	p := h.newAgent(t)
	begun, open := p.quick.gate()
	p.start(t)
	first := h.sendNew(t) // so that the agent's start does not use up the time
	<-begun
	open <- struct{}{}
	h.wantOutcome(t, first, attest.Built)
	o := h.sendNew(t, func(o *testTask) { o.opening.Deadline = o.opening.Opened + 6 })
	h.wantOutcome(t, o, attest.TimedOut)
	if !p.log.has("build ended", "deadline is near") {
		t.Error("the operator does not learn why")
	}
}

// hurried is a command back-end at which an hour of one command's timeout passes in a second.
// The other commands have time, however slow the machine is.
type hurried struct {
	backend.Backend

	command string
}

func (h hurried) Build(ctx context.Context, job backend.Job, site *backend.Site, log io.Writer) (sandbox.Result, error) {
	if job.Recipe.Parameters["command"] == h.command && site.Timeout == time.Hour {
		site.Timeout = time.Second
	}
	return h.Backend.Build(ctx, job, site, log)
}

func TestE2EEveryEndOfABuildIsRecordedAndSignedBesideOthers(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	w := h.workshop(t)
	keyFile := filepath.Join(t.TempDir(), "attestation.pem")
	key, err := config.GenerateKey(attest.Ed25519)
	if err != nil {
		t.Fatal(err)
	}
	if err := config.WriteKey(keyFile, key); err != nil {
		t.Fatal(err)
	}
	pid := os.Getpid()
	forever := fmt.Sprint("sleep ", 1_000_000+pid) // as nobody else on the machine sleeps
	orders := map[string]struct {
		*testTask

		outcome attest.Outcome
	}{
		"good":             {w.script(t, "good", `cp "$1" $REPROSIGN_OUT/thing; echo why > $REPROSIGN_EVIDENCE/thing`), attest.Built},
		"fails":            {w.script(t, "fails", `echo broken; exit 3`), attest.BuildFailed},
		"never ends":       {w.script(t, "never-ends", `exec `+forever), attest.TimedOut},
		"leaves processes": {w.script(t, "leaves-processes", `setsid -f `+forever+`; (`+forever+` &); echo x > $REPROSIGN_OUT/x`), attest.Built},
		"endless log":      {w.script(t, "endless-log", `head -c 67108864 /dev/zero; echo x > $REPROSIGN_OUT/x`), attest.Built},
		"reads the key": {w.script(t, "reads-the-key", fmt.Sprintf(
			`for f in %s %s /proc/%d/mem /proc/%d/environ %s; do if cat $f >$REPROSIGN_OUT/loot 2>&1 || ls $f/* >$REPROSIGN_OUT/loot; then exit 0; fi; done; rm -f $REPROSIGN_OUT/loot; exit 9`,
			keyFile, filepath.Join(w.spool, "lock"), pid, pid, w.spool)), attest.BuildFailed},
		"source gone": {w.script(t, "source-gone", `true`, func(o *testTask) {
			o.request.Recipe.Sources[0].URLs = []string{"file://" + filepath.Join(w.dir, "gone")}
		}), attest.FetchFailed},
		"unknown back-end": {h.newTask(t, func(o *testTask) { o.request.Recipe.Backend = "unknown" }), attest.InfraError},
		"names of a spool": {w.script(t, "names-of-a-spool", `cd $REPROSIGN_OUT; for f in evidence inputs.json task.json vote.json log out; do echo x > $f; done`), attest.Built},
		"other executable": {w.script(t, "not-pinned", `true`, func(o *testTask) { o.request.Recipe.Parameters["sha256"] = strings.Repeat("0", 64) }), attest.InfraError},
	}
	w.Slots, w.Timeout = 3, time.Hour
	w.Backends[1] = hurried{w.Backends[1], "never-ends"}
	w.start(t)
	for _, o := range orders {
		h.send(t, o.testTask)
	}
	for what, o := range orders {
		if r := h.statement(t, o.testTask); r.Outcome != o.outcome {
			t.Errorf("%s: got %s, want %s", what, r.Outcome, o.outcome)
		}
	}

	good := orders["good"].testTask
	if got := string(w.file(t, good, "out", "thing")); got != "source" {
		t.Errorf("kept output: %q", got)
	}
	if got := string(w.file(t, good, "evidence", "thing")); got != "why\n" {
		t.Errorf("kept evidence: %q", got)
	}
	r := h.statement(t, good)
	if got := attest.SHA256(w.file(t, good, "inputs.json")); got != r.Inputs || r.Inputs.IsZero() {
		t.Errorf("kept input manifest has digest %v, the statement says %v", got, r.Inputs)
	}
	bomb := orders["endless log"].testTask
	log := w.file(t, bomb, "log")
	if len(log) < 9<<20 || len(log) > 10<<20 || attest.SHA256(log) != h.statement(t, bomb).Log {
		t.Errorf("kept log of %d bytes is not what the statement says", len(log))
	}
	if left := processesOf(t, strings.Replace(forever, " ", "\x00", 1)+"\x00"); left != 0 {
		t.Errorf("%d processes of builds survive", left)
	}
}

func TestE2EABuildThatHasBarelyBegunAtTheDeadlineIsNotReported(t *testing.T) {
	t.Parallel()
	h := newFixture(t, withoutRetries)
	p := h.newAgent(t)
	late := h.newTask(t, func(o *testTask) { o.opening.Opened, o.opening.Deadline = o.opening.Opened-100, o.opening.Opened+8 })
	p.quick.during = func(ctx context.Context, job backend.Job, _ *backend.Site) error {
		if job.Version == late.request.Version {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	h.send(t, late)
	p.start(t)
	h.wantNothingAbout(t, late)
}

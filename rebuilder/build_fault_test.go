package rebuilder_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// failing makes a back-end's builds of one release fail, in order, and then succeed.
func (q *quickBackend) failing(o *testTask, faults ...error) {
	q.during = func(_ context.Context, job backend.Job, _ *backend.Site) error {
		q.mu.Lock()
		defer q.mu.Unlock()
		if n := q.builds[job.Version]; job.Version == o.request.Version && n <= len(faults) {
			return faults[n-1]
		}
		return nil
	}
}

func fault(cause attest.Cause, remedy string) error {
	return backend.Fault(cause, remedy, errors.New("for the test"))
}

func TestAReleaseIsBuiltAsSoonAsTheMachineIsInOrderAndTheFaultReportedOnce(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry = shortPause
	o := h.newTask(t)
	missing := fault(attest.CauseDependencies, "install libnobody-dev")
	p.quick.failing(o, missing, missing, missing)
	p.start(t)
	h.send(t, o)
	h.awaitOutcome(t, o, attest.Built)
	all := h.statements(t, o.release)
	if len(all) != 2 || p.quick.count(o) != 4 {
		t.Fatalf("%d statements on %d builds, want 2 on 4", len(all), p.quick.count(o))
	}
	r := all[0]
	if r.Outcome != attest.InfraError || r.Cause() != attest.CauseDependencies || r.Environment[attest.EnvironmentRemedy] != "install libnobody-dev" {
		t.Errorf("reported %s %v", r.Outcome, r.Environment)
	}
	if r.Again() < r.Finished || r.Again() > r.Finished+2 {
		t.Errorf("ended at %v, to be tried again at %v", r.Finished, r.Again())
	}
	if !p.log.has("level=WARN", "fault of this machine", "missing-dependencies", "install libnobody-dev") {
		t.Error("the operator does not learn what to do")
	}
}

func TestAMissingBackEndIsRecordedLikeAnyOtherFault(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	o := h.newTask(t, func(o *testTask) { o.request.Recipe.Backend = "unknown" })
	p.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	h.wantOutcome(t, h.sendNew(t), attest.Built) // the next task, so the first one is done
	if tries := string(p.file(t, o, "tries.json")); !strings.Contains(tries, `"failed":1,`) {
		t.Errorf("recorded %s", tries)
	}
	if p.log.has("level=ERROR", "storing") {
		t.Error("the spool did not take the report")
	}
}

func TestAFaultThatChangesIsReportedAFewTimesAtMost(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry = 1
	o := h.newTask(t)
	var faults []error
	for range 5 {
		faults = append(faults, fault(attest.CauseDisk, "free space"), fault(attest.CauseMemory, "add memory"))
	}
	p.quick.failing(o, faults...)
	p.start(t)
	h.send(t, o)
	h.awaitOutcome(t, o, attest.Built)
	var causes []attest.Cause
	for _, r := range h.outcomes(t, o, attest.InfraError) {
		causes = append(causes, r.Cause())
	}
	if want := []attest.Cause{attest.CauseDisk, attest.CauseMemory, attest.CauseDisk}; !slices.Equal(causes, want) {
		t.Errorf("reported %v, want %v", causes, want)
	}
}

func TestAReleaseThatWaitsForTheMachineKeepsNoSlot(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t) // of one slot
	o := h.newTask(t)
	p.quick.failing(o, fault(attest.CauseDisk, "free space"))
	p.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	for range 3 {
		h.wantOutcome(t, h.sendNew(t), attest.Built)
	}
	if n := p.quick.count(o); n != 1 {
		t.Errorf("built %d times within the first minute", n)
	}
}

func TestAnotherAgentOfTheRebuilderTakesOverWhatOneCannotBuild(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	broken, sound := h.newAgent(t), h.newAgent(t)
	broken.Retry = shortPause
	o := h.newTask(t)
	broken.quick.failing(o, slices.Repeat([]error{fault(attest.CauseConfiguration, "configure it")}, 10_000)...)
	broken.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	sound.start(t)
	h.awaitOutcome(t, o, attest.Built)
	if sound.quick.count(o) != 1 {
		t.Error("the sound agent did not build it")
	}
}

func TestFailuresOfTheSourceAndTimeOutsAreTheLastWord(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	for _, outcome := range []attest.Outcome{attest.BuildFailed, attest.TimedOut} {
		p := h.newAgent(t)
		p.Retry = 1
		o := h.newTask(t)
		p.quick.failing(o, &backend.Failure{Outcome: outcome, Err: errors.New("for the test")})
		p.start(t)
		h.send(t, o)
		h.wantOutcome(t, o, outcome)
		h.wantOutcome(t, h.sendNew(t), attest.Built) // the next task, so the first one is done
		if all := h.statements(t, o.release); len(all) != 1 || !all[0].Again().IsZero() || p.quick.count(o) != 1 {
			t.Errorf("%s: %d statements on %d builds", outcome, len(all), p.quick.count(o))
		}
		if err := p.Spool.Start(o.release, o.Task); err == nil {
			t.Errorf("%s: could be built again", outcome)
		}
		p.stop()
	}
}

func TestNoTryBeginsWhenTheFailedOnesTookAsLongAsABuildMay(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry, p.Timeout = 1, 1
	o := h.newTask(t)
	p.quick.failing(o, fault(attest.CauseDisk, "free space"))
	p.start(t)
	h.send(t, o)
	h.wantOutcome(t, o, attest.InfraError)
	h.wantOutcome(t, h.sendNew(t), attest.Built)
	if all := h.statements(t, o.release); len(all) != 1 || !all[0].Again().IsZero() || p.quick.count(o) != 1 {
		t.Errorf("%d statements on %d builds, again at %v", len(all), p.quick.count(o), all[0].Again())
	}
}

func TestAReceiptForAReportIsNotTakenForThatOfTheVote(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	for _, early := range []bool{true, false} {
		p := h.newAgent(t)
		o := h.newTask(t)
		p.Retry = shortPause
		begun, goOn := make(chan struct{}), make(chan struct{})
		p.quick.during = func(_ context.Context, job backend.Job, _ *backend.Site) error {
			if job.Version != o.request.Version {
				return nil
			}
			if p.quick.count(o) == 1 {
				return fault(attest.CauseDisk, "free space")
			}
			begun <- struct{}{}
			<-goOn
			return nil
		}
		p.start(t)
		h.send(t, o)
		report := digest(t, h.statement(t, o))
		<-begun
		if early {
			h.publishReceipt(t, h.receipt(t, report))
			testkit.Eventually(t, "receipt for the report", func() bool { return p.has(o, "receipt.json") })
		}
		close(goOn)
		h.awaitOutcome(t, o, attest.Built)
		vote := digest(t, h.outcomes(t, o, attest.Built)[0])
		h.publishReceipt(t, h.receipt(t, report))
		// Receipts come in order: when the next one has worked, that one has been read.
		next := h.sendNew(t)
		h.publishReceipt(t, h.receipt(t, digest(t, h.statement(t, next))))
		testkit.Eventually(t, "next receipt", func() bool { return p.has(next, "receipt.json") })
		if !p.Spool.Waiting(vote) || p.has(o, "receipt.json") {
			t.Errorf("the agent takes its vote for received (receipt for the report early: %v)", early)
		}
		p.stop()
	}
}

func TestAnAgentWhoseSpoolIsFullSaysSoAndBuildsWhenThereIsRoom(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Mount)
	h := newFixture(t, nil)
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=1m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	p := h.newAgentWithSpool(t, filepath.Join(disk, "spool"))
	p.Retry = shortPause
	p.start(t)
	testkit.Eventually(t, "the agent's first files", func() bool { return h.policyRequestCount() > 0 })
	// If the disk fills up while the agent writes its spare file, the agent deletes the
	// partial file, and so makes room again.
	testkit.Eventually(t, "the spare file", func() bool {
		_, err := os.Stat(filepath.Join(disk, "spool", "spare"))
		return err == nil
	})
	ballast := filepath.Join(disk, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 2<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	o := h.sendNew(t)
	if r := h.statement(t, o); r.Outcome != attest.InfraError || r.Cause() != attest.CauseDisk || !strings.Contains(r.Environment[attest.EnvironmentRemedy], "free space") {
		t.Errorf("got %s %v", r.Outcome, r.Environment)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	h.awaitOutcome(t, o, attest.Built)
	if n := len(h.outcomes(t, o, attest.InfraError)); n != 1 {
		t.Errorf("%d reports, want one", n)
	}
}

// As when the disk fails after the file of a statement got its name.
func TestALastWordThatTheAgentTookForUnwrittenIsSent(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Retry = shortPause
	o := h.newTask(t)
	last := encoded(t, bus.Vote{Envelope: seal(t, h.Rebuilders[0], attest.Rebuild{
		Release: o.release, Rebuilder: name, Outcome: attest.TimedOut, Isolation: attest.IsolationBwrap,
		Source: attest.SHA256([]byte("source")), Started: o.opening.Opened, Finished: o.opening.Opened,
	})})
	p.quick.during = func(context.Context, backend.Job, *backend.Site) error {
		return os.WriteFile(p.path(o, "vote.json"), last.Data(), 0o600)
	}
	p.start(t)
	h.send(t, o)
	h.awaitOutcome(t, o, attest.TimedOut)
	if n := p.quick.count(o); n != 1 {
		t.Errorf("built %d times", n)
	}
}

// The spool is as agents left it that never repeated a build.
func TestABuildThatWasInterruptedIsReportedAndDoneAgain(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	o := h.newTask(t)
	left := open(t, p.spool)
	if err := errors.Join(left.Start(o.release, o.Task), left.Close()); err != nil {
		t.Fatal(err)
	}
	p.Retry = shortPause
	p.start(t)
	if r := h.statement(t, o); r.Outcome != attest.InfraError || r.Cause() != attest.CauseRestart || r.Again().IsZero() {
		t.Errorf("got %s %v", r.Outcome, r.Environment)
	}
	h.send(t, o)
	h.awaitOutcome(t, o, attest.Built)
}

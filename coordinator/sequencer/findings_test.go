package sequencer_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func wantFinding(t *testing.T, q *sequencer.Sequencer, level health.Level, text string) {
	t.Helper()
	found := q.Findings()
	if health.Worst(found) != level || !slices.ContainsFunc(found, func(f health.Finding) bool { return f.Level == level && strings.Contains(f.Text, text) }) {
		t.Errorf("findings %+v, want %s: %s", found, level, text)
	}
}

func TestAnOldCopyIsFoundByTheWitnessesBeforeThereIsAnythingToSign(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 3)
	q := w.open(t, w.writer)
	wantFinding(t, q, health.Stopped, health.Checking.Text)
	for range 2 {
		addLeaves(t, connect(t, w.dsn), "first history", 3)
		drain(t, q)
	}
	rollBack(t, w.dsn, 0)
	next := w.open(t, openWriter(t, w.dsn))
	if err := next.Drain(t.Context()); !errors.Is(err, coordinator.ErrForked) {
		t.Errorf("drain: %v, want ErrForked", err)
	}
	wantFinding(t, next, health.Stopped, "log forked: witness")
	if !next.Halted() {
		t.Error("the sequencer that found the fork has not halted")
	}
	if q.Halted() {
		t.Error("a sequencer whose last round succeeded has halted")
	}
}

func TestOnlyACheckpointWithTheLogsSignatureThatDoesNotFitHaltsTheLog(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 0)
	store := w.writer
	q := w.open(t, store)
	var notes [][]byte
	for range 2 {
		addLeaves(t, connect(t, w.dsn), "first history", 3)
		drain(t, q)
		_, note, err := store.Checkpoint(t.Context())
		testkit.Check(t, err)
		notes = append(notes, note)
	}
	rollBack(t, w.dsn, 0)
	next := w.open(t, store)
	foreign, err := translog.Checkpoint{Origin: logKey(t).Name(), Size: 9, Root: emptyRoot}.Sign(logKey(t))
	testkit.Check(t, err)
	for _, harmless := range [][]byte{notes[0], foreign, notes[1][:len(notes[1])-9], nil} {
		testkit.Check(t, next.Compare(t.Context(), "a rebuilder", harmless))
	}
	drain(t, next)
	wantFinding(t, next, health.OK, "has size 3")

	testkit.Check(t, next.Compare(t.Context(), "the signer", notes[1]))
	wantFinding(t, next, health.Stopped, "log forked: the signer shows a checkpoint of size 6")
	addLeaves(t, connect(t, w.dsn), "another history", 4)
	if err := next.Drain(t.Context()); !errors.Is(err, coordinator.ErrForked) {
		t.Errorf("drain: %v, want ErrForked", err)
	}
	if err := w.open(t, store).Drain(t.Context()); !errors.Is(err, coordinator.ErrForked) {
		t.Errorf("drain after a restart: %v, want ErrForked", err)
	}
	wantUnpublished(t, store, 3)
}

func TestWitnessesWithoutAnAddressStopTheLogIfTheOthersAreTooFew(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 3)
	for _, level := range []health.Level{health.Problem, health.Stopped} {
		w.endpoints = w.endpoints[1:]
		q := w.open(t, w.writer)
		_ = q.Drain(t.Context()) // the findings say how it ended
		wantFinding(t, q, level, "witness witness-1 has no address")
	}
}

// adviceOfWait drains q, which must then wait for witnesses, and returns the advice about the log.
func adviceOfWait(t *testing.T, q *sequencer.Sequencer) string {
	t.Helper()
	if err := q.Drain(t.Context()); err == nil {
		t.Fatal("the log does not wait")
	}
	findings := q.Findings()
	return findings[slices.IndexFunc(findings, func(f health.Finding) bool { return f.Topic == health.Log })].Advice
}

func TestAWaitingLogNamesTheCommandThatRemovesTheAbsentWitnesses(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 3)
	running := w.open(t, w.writer)
	drain(t, running)
	w.servers[0].setFault(abortConnection)
	w.servers[2].setFault(abortConnection)
	addLeaves(t, connect(t, w.dsn), "entry", 1)

	const want = "`reprosign policy edit --remove-witness witness-1 --remove-witness witness-3 --key ADMIN-KEY`, and then replaces CI's secret"
	if got := adviceOfWait(t, running); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
	if got := adviceOfWait(t, w.open(t, w.writer)); !strings.Contains(got, want) {
		t.Errorf("after a restart: got %q, want %q in it", got, want)
	}
}

func TestNobodyIsAdvisedToRemoveAWitnessThatKnowsALargerLog(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 3)
	w.servers[0].setFault(abortConnection)
	w.servers[1].setFault(func(rw http.ResponseWriter, _ *http.Request) { http.Error(rw, "99", http.StatusConflict) })

	got := adviceOfWait(t, w.open(t, w.writer))
	if want := "start or repair these witnesses; signing then continues by itself"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func blamesAWitness(q *sequencer.Sequencer) bool {
	return slices.ContainsFunc(q.Findings(), func(f health.Finding) bool { return f.Topic == health.Witness && f.Level != health.OK })
}

func TestAnIdleLogNoticesThatAWitnessIsBack(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 3)
	q := w.open(t, w.writer)
	w.servers[0].setFault(abortConnection)
	testkit.Eventually(t, "a finding", func() bool { return q.Drain(t.Context()) == nil && blamesAWitness(q) })
	w.servers[0].setFault(nil)
	testkit.Eventually(t, "its end", func() bool { return q.Drain(t.Context()) == nil && !blamesAWitness(q) })
}

func TestNoWitnessIsBlamedBecauseAnotherReplicaWasAhead(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 2)
	c, q, o := connect(t, w.dsn), w.open(t, w.writer), w.servers[0]
	drain(t, q)
	addLeaves(t, c, "first", 1)
	o.setFault(func(rw http.ResponseWriter, r *http.Request) {
		o.setFault(nil)
		addLeaves(t, c, "second", 1)
		drain(t, w.open(t, w.writer))
		o.ServeHTTP(rw, r)
	})
	if err := q.Drain(t.Context()); err != nil || blamesAWitness(q) {
		t.Errorf("got %v and %+v", err, q.Findings())
	}
}

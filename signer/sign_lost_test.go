package signer_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// keepLog restarts the signer with its copy of the log in a known directory.
func (b *bench) keepLog(t *testing.T) {
	t.Helper()
	b.ledgerDir = b.state
	b.restart(t)
}

// endLog gives the signer's state to the signer of another log, as a restore leaves it.
func (b *bench) endLog(t *testing.T, origin string, next *bench) {
	t.Helper()
	testkit.Check(t, b.book.Close())
	testkit.Check(t, b.ledger.Close())
	testkit.Check(t, os.Rename(filepath.Join(b.state, "log.jsonl"), filepath.Join(b.state, lostnames.EndedLog(origin))))
	next.state = b.state
	next.ledgerDir = b.state
	next.signer = next.startSigner(t, next.Envelope)
}

func TestALostReleaseIsSignedOnceInTheNextLog(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.keepLog(t)
	b.sign(t)
	next := newBenchAt(t, evidencetest.Options{}, 2)
	b.endLog(t, "ended.example.org", next)
	again := next.sign(t)
	wantSameBytes(t, "in the next log", next.release.Signatures, again)
	next.reopen(t)
	testkit.Check(t, next.ledger.Close())
	next.restart(t)
	wantSameBytes(t, "withheld and decided again", again, next.sign(t))
}

func TestAPromiseHoldsIfTheNextLogHasItsDecision(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.keepLog(t)
	first := b.sign(t)
	b.endLog(t, "ended.example.org", b)
	b.reopen(t)
	wantSameBytes(t, "in the next log", first, b.sign(t))
}

func TestAnotherHistoryOfAnEndedLogFreesNoPromise(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.keepLog(t)
	b.sign(t)
	other := newBenchAt(t, evidencetest.Options{}, 2)
	b.endLog(t, evidencetest.Origin, other)
	wantRefusal(t, other.signer.Sign(t.Context(), other.signRequest(t)).Error, bus.KindDenied, "is not in this log")
}

func TestASignerKeepsTheNamesOfTheLostDecisionsThatItSaw(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	b.keepLog(t)
	file := evidencetest.File(t, "lost_1_all.deb", "signed before")
	release := b.Open(t, evidencetest.Suite, "lost", 1)
	b.publish(t)
	b.Log.Append(t, b.decide(t, b.caseOf(t, release, file)).Decision, b.Signer.VerifierKey)
	b.finish(t, b.NewApprovedTag())

	next := newApprovedBench(t, evidencetest.Options{})
	b.endLog(t, "ended.example.org", next.bench)
	release = next.Open(t, evidencetest.Suite, "lost", 1)
	next.publish(t)
	wantRefusal(t, next.decide(t, next.caseOf(t, release, evidencetest.File(t, file.Name, "other"))).Error, bus.KindDenied, "before a restore")
	moved := next.NewApprovedTag()
	moved.SetTag(strings.Repeat("b2", 20))
	wantRefusal(t, next.submit(t, moved).Error, bus.KindDenied, "before a restore")
	next.clock++ // for another decision than the promised one
	next.finish(t, next.NewApprovedTag())
}

package signer_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/promise"
)

// sign asks for the signatures of the bench's release.
func (b *bench) sign(t *testing.T) [][]byte {
	t.Helper()
	reply := b.signer.Sign(t.Context(), b.signRequest(t))
	if reply.Error != nil {
		t.Fatal(reply.Error)
	}
	return reply.Signatures
}

// reopen lets the release expire, and has the next attempt agreed on, decided and
// logged: the same bytes, at another time.
func (b *bench) reopen(t *testing.T) {
	t.Helper()
	b.attempt++
	b.release = b.Release(t, b.attempt)
	b.clock = b.release.Decided().Decided
}

func wantSameBytes(t *testing.T, when string, first, again [][]byte) {
	t.Helper()
	if diff := cmp.Diff(first, again); diff != "" {
		t.Errorf("%s: the same bytes have two signatures (-first +again):\n%s", when, diff)
	}
}

// The coordinator has an attempt signed, keeps the statement about that from the
// log, opens the release again, and the rebuilders agree again.
func TestACoordinatorThatWithholdsWhatWasSignedGetsNoOtherSignature(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	one := b.release
	first := b.sign(t)
	b.reopen(t)
	wantSameBytes(t, "opened again", first, b.sign(t))
	b.reopen(t)
	b.restart(t)
	wantSameBytes(t, "opened a third time, after a restart", first, b.sign(t))
	if cmp.Equal(first, b.release.Signatures) {
		t.Error("the later decision makes the same signatures; nothing was tested")
	}
	// The evidence of the later attempt names the first one's decision, and verifies.
	b.release.Signatures = first
	parts := b.release.Parts()
	parts.Earlier = []evidence.Logged{{Envelope: one.Decision, Proof: b.Log.Prove(t, one.DecisionIndex)}}
	bundle, err := evidence.Build(parts)
	testkit.Check(t, err)
	if _, err := evidence.Verify(bundle, evidence.Trust{Policy: b.Envelope}); err != nil {
		t.Error(err)
	}
}

// What a signer cannot promise: it knows of another one's signatures by the log alone.
func TestASignerWithoutPromisesKnowsOfSignaturesByTheLogAlone(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	reply := b.signer.Sign(t.Context(), b.signRequest(t))
	if reply.Error != nil {
		t.Fatal(reply.Error)
	}
	logged := newBench(t, evidencetest.Options{})
	logged.Log.Append(t, reply.Made, b.Signer.VerifierKey)
	for name, test := range map[string]struct {
		*bench

		same bool
	}{"withheld": {b, false}, "logged": {logged, true}} {
		test.reopen(t)
		test.signer = test.newSigner(t, test.Envelope)
		if again := test.sign(t); cmp.Equal(reply.Signatures, again) != test.same {
			t.Errorf("%s: the same signatures again: %v, want %v", name, !test.same, test.same)
		}
	}
}

// Whether it is before the device signs or before the answer is known, the
// promise is on disk.
func TestACrashWhileTheDeviceIsAskedBreaksNoPromise(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	const file = "promises.jsonl"
	crashed := t.TempDir()
	b.device.beforeSign = sync.OnceFunc(func() {
		data, err := os.ReadFile(filepath.Join(b.state, file))
		if err == nil {
			err = os.WriteFile(filepath.Join(crashed, file), data, 0o600)
		}
		if err != nil {
			t.Error(err)
		}
	})
	first := b.sign(t)
	if n := b.repeated(t); n != 0 {
		t.Errorf("%v signatures are called repeated before the crash", n)
	}
	b.state = crashed
	b.reopen(t)
	b.restart(t)
	before := b.repeated(t)
	wantSameBytes(t, "after the crash", first, b.sign(t))
	b.sign(t) // is remembered
	if n := b.repeated(t) - before; n != float64(len(first)) {
		t.Errorf("%v signatures are called repeated, want %d", n, len(first))
	}
}

// repeated is what the signer says of signatures that an earlier one may have had made.
func (b *bench) repeated(t *testing.T) float64 {
	t.Helper()
	return b.counter(t, "signatures_repeated_total")
}

// counter returns the sum of one of the signer's counters over its labels.
func (b *bench) counter(t *testing.T, name string) (sum float64) {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(b.signer.Collectors()...)
	families, err := registry.Gather()
	testkit.Check(t, err)
	for _, f := range families {
		if f.GetName() == "reprosign_signer_"+name {
			for _, m := range f.GetMetric() {
				sum += m.GetCounter().GetValue()
			}
			return sum
		}
	}
	t.Fatalf("no metric reprosign_signer_%s", name)
	return 0
}

// A decision that was promised and is gone, with the log that had it: its
// signature would name what nobody can find, and another is never made.
func TestAPromiseWhoseDecisionIsNotInTheLogIsNotBroken(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.sign(t)
	lost := newBenchAt(t, evidencetest.Options{}, 2) // a log without the first attempt
	lost.state = b.state
	testkit.Check(t, b.book.Close())
	lost.signer = lost.startSigner(t, lost.Envelope)
	req := lost.signRequest(t)
	e := lost.signer.Sign(t.Context(), req).Error
	wantRefusal(t, e, bus.KindDenied, "is not in this log")
	wantRefusal(t, e, bus.KindDenied, b.release.Decision.Digest().String())
	wantRefusal(t, e, bus.KindDenied, req.Artifacts[0].Name)
	if lost.device.signCalls.Load() != 0 {
		t.Error("the device was asked")
	}
	// The same signer goes on with what was never promised.
	lost.state = t.TempDir()
	lost.restart(t)
	lost.sign(t)
}

func TestAPromiseOfAnotherDecisionAboutTheReleaseIsNotBrokenEither(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	req := b.signRequest(t)
	other := promise.Decision{Release: b.release.ID, Statement: b.release.Opening.Digest()}
	testkit.Check(t, b.book.Give(req.Certificate, []promise.Promise{{SHA512: req.Artifacts[1].SHA512, Decision: other}}))
	wantRefusal(t, b.signer.Sign(t.Context(), req).Error, bus.KindDenied, req.Artifacts[1].Name)
	if b.device.signCalls.Load() != 0 {
		t.Error("the device was asked")
	}
	req.Only = []string{req.Artifacts[0].Name} // about which nothing was promised
	if e := b.signer.Sign(t.Context(), req).Error; e != nil {
		t.Error(e)
	}
}

// Two attempts at the same bytes are asked for at one time, and the other is first
// between this one's look at the log and its promise.
func TestWhoPromisesSecondKeepsTheFirstsPromise(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	one := b.release
	b.reopen(t)
	req := b.signRequest(t)
	b.afterAsk = sync.OnceFunc(func() {
		other := promise.Decision{Release: one.ID, Statement: one.Decision.Digest()}
		if err := b.book.Give(req.Certificate, []promise.Promise{{SHA512: req.Artifacts[1].SHA512, Decision: other}}); err != nil {
			t.Error(err)
		}
	})
	wantRefusal(t, b.signer.Sign(t.Context(), req).Error, bus.KindNotReady, "being signed on another decision")
	if b.device.signCalls.Load() != 0 {
		t.Error("the device was asked")
	}
	wantSameBytes(t, "asked again", [][]byte{b.release.Signatures[0], one.Signatures[1]}, b.sign(t))
}

func TestWithoutADurablePromiseTheDeviceIsNotAsked(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	req := b.signRequest(t)
	if err := b.book.Close(); err != nil { // its disk is away
		t.Fatal(err)
	}
	for range 2 {
		wantRefusal(t, b.signer.Sign(t.Context(), req).Error, bus.KindUnavailable, "cannot be written")
	}
	if b.device.signCalls.Load() != 0 {
		t.Error("the device was asked")
	}
}

func TestNothingIsPromisedForWhatIsRefused(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	req := b.signRequest(t)
	req.Votes = req.Votes[:1]
	wantRefusal(t, b.signer.Sign(t.Context(), req).Error, bus.KindNotReady, "does not follow")
	req = b.signRequest(t)
	req.Only = []string{req.Artifacts[0].Name}
	if e := b.signer.Sign(t.Context(), req).Error; e != nil {
		t.Fatal(e)
	}
	for i, want := range []bool{true, false} {
		if _, given := b.book.Given(req.Certificate, req.Artifacts[i].SHA512); given != want {
			t.Errorf("artifact %d: promised %v, want %v", i, given, want)
		}
	}
}

func TestSigningAgainDoesNotUseTheDevice(t *testing.T) {
	b := newBench(t, evidencetest.Options{Artifacts: 3})
	first := b.sign(t)
	wantSameBytes(t, "asked again", first, b.sign(t))
	if n := b.device.signCalls.Load(); n != 3 {
		t.Errorf("the device was asked %d times for 3 signatures", n)
	}
}

// A coordinator that was restarted asks while the signer still works for the one
// before.
func TestWhoAsksWhileASignatureIsMadeGetsTheSameOne(t *testing.T) {
	b := newBench(t, evidencetest.Options{Artifacts: 1})
	reached, release := make(chan struct{}, 2), make(chan struct{})
	b.device.beforeSign = func() {
		reached <- struct{}{}
		<-release
	}
	req := b.signRequest(t)
	replies := make([]bus.SignReply, 2)
	var asking errgroup.Group
	for i := range replies {
		asking.Go(func() error {
			replies[i] = b.signer.Sign(t.Context(), req)
			return nil
		})
	}
	<-reached
	close(release)
	_ = asking.Wait()
	for _, r := range replies {
		if r.Error != nil {
			t.Fatal(r.Error)
		}
	}
	wantSameBytes(t, "asked at one time", replies[0].Signatures, replies[1].Signatures)
	if n := b.device.signCalls.Load(); n != 1 {
		t.Errorf("the device was asked %d times for one signature", n)
	}
}

func TestWhatTheDeviceRefusedIsAskedForAgain(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.device.fault = errors.New("device switched off")
	if r := b.signer.Sign(t.Context(), b.signRequest(t)); r.Error == nil {
		t.Fatal("signed without a device")
	}
	b.device.fault = nil
	b.sign(t)
}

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

package signer_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnExemptionThatEndsAfterTheDecisionStopsTheSignature(t *testing.T) {
	b := newIndexBench(t, attest.IndexAll)
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Exempt(t, b.Admins, b.clock, b.clock+60, attest.SHA256([]byte(hello1.Content))))
	b.publish(t)
	request, decision := b.decideIndex(t, b.archive.release(b.clock, hello1))
	b.clock += 60
	wantDenied(t, b.ask(t, bus.IndexTask{Request: request, Decision: decision.Digest()}), "exemption has ended")
}

func TestAWithdrawalRightAfterACheckStopsTheDecision(t *testing.T) {
	b := newIndexBench(t, attest.IndexAll)
	release := b.decided(t, hello1)[0]
	text := b.archive.release(b.clock, hello1)
	if reply := b.ask(t, bus.IndexTask{Request: b.request(t, text), Check: true}); reply.Error != nil || reply.Index.Verdict.Covered != 1 {
		t.Fatalf("the check fails: %+v", reply)
	}
	b.Withdraw(t, release.ID)
	b.publish(t)
	b.wantRefused(t, text, "pool/hello_1.0-1_amd64.deb", "withdrawn")
}

func TestTheEvaluationOfOneIndexDoesNotConfirmAForgedDecisionAboutAnother(t *testing.T) {
	b := newIndexBench(t, attest.IndexAll)
	b.decided(t, hello1)
	honest := b.ask(t, bus.IndexTask{Request: b.request(t, b.archive.release(b.clock, hello1))})
	d := testkit.Must(attest.ParseIndexDecision(honest.Index.Decision.Payload))
	unbuilt := b.archive.release(b.clock, world1)
	request := b.request(t, unbuilt)
	d.Request = request.Digest()
	d.File = fileOf(unbuilt)
	forged := testkit.Must(d.Seal(b.Signer))
	b.Log.Append(t, forged, b.Signer.VerifierKey)
	b.publish(t)
	wantDenied(t, b.ask(t, bus.IndexTask{Request: request, Decision: forged.Digest()}), "no decision in the log names it")
}

package signer_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func withRelations(x *policy.Index) { x.Relations = true }

func TestRelationsAreComparedWithAnIndexThatWasReadBeforeTheSwitch(t *testing.T) {
	b := newIndexBench(t, attest.IndexAll)
	b.decided(t, hello1)
	b.publishIndex(t, b.archive.release(b.clock, hello1))
	b.change(t, withRelations)
	essential := hello1
	essential.Fields = "Essential: yes\n"
	b.wantRefused(t, b.archive.release(b.clock, essential), "pool/hello_1.0-1_amd64.deb", "differ from those in the last signed index")
	b.publishIndex(t, b.archive.release(b.clock, hello1))
}

func TestADecisionThatHidesUncomparedPackagesGetsNoSignature(t *testing.T) {
	b := newIndexBench(t, attest.IndexAll)
	b.decided(t, hello1)
	b.change(t, withRelations)
	request := b.request(t, b.archive.release(b.clock, hello1))
	answer := b.ask(t, bus.IndexTask{Request: request}).Index
	d, err := attest.ParseIndexDecision(answer.Decision.Payload)
	if err != nil || d.Counts.Uncompared != 1 || answer.Verdict.Uncompared != 1 {
		t.Fatalf("got %+v and %+v, %v", d.Counts, answer.Verdict, err)
	}
	d.Counts.Uncompared = 0
	forged, err := d.Seal(b.Signer)
	testkit.Check(t, err)
	b.Log.Append(t, forged, b.Signer.VerifierKey)
	b.publish(t)
	wantDenied(t, b.ask(t, bus.IndexTask{Request: request, Decision: forged.Digest()}), "counts other packages")
}

func TestFileListsAreSignedOnlyWithTheRelationsOfTheDatabase(t *testing.T) {
	const files, depends = "%FILES%\nusr/\n", "%DEPENDS%\nworld\n\n"
	b := newIndexBench(t, attest.IndexReport, forPacman)
	b.change(t, withRelations)
	b.publishIndex(t, b.archive.database(t, depends, hello1))
	b.wantBothDenied(t, b.archive.databaseWith(t, "", files, hello1), "other relations than the database before it")
	b.publishIndex(t, b.archive.databaseWith(t, depends, files, hello1))
}

package signer_test

import (
	"context"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (b *bench) logLoss(t *testing.T, lost attest.Lost) {
	t.Helper()
	sealed := testkit.Must(attest.Loss{Coordinator: b.Coordinator.Name(), Lost: lost}.Seal(b.Coordinator))
	b.Log.Append(t, sealed, b.Coordinator.VerifierKey)
	b.publish(t)
}

func (b *bench) liftLost(t *testing.T, id attest.Digest) {
	t.Helper()
	lift := attest.Approval{Kind: attest.ApprovalLift, Digests: []attest.Digest{id}, Reason: "it is false", At: evidencetest.Opened}
	sealed := testkit.Must(lift.Seal(b.Admins[0]))
	for _, admin := range b.Admins[1:] {
		testkit.Check(t, sealed.AddSignature(admin))
	}
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, sealed)
	b.publish(t)
}

// reported returns the first report of what only this signer knows.
func (b *bench) reported(t *testing.T) (first attest.Lost) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	testkit.Check(t, b.ledger.KeepReportingLost(ctx, func(_ context.Context, lost attest.Lost) error {
		if ctx.Err() == nil {
			first = lost
		}
		stop()
		return nil
	}))
	stop()
	return first
}

func lostWithdrawalOf(file attest.Digest) attest.Lost {
	return attest.Lost{Withdrawals: []attest.LostWithdrawal{
		{Statement: attest.SHA256([]byte("a withdrawal")), Role: attest.RoleAdmin, By: "alice", Files: []attest.Digest{file}},
	}}
}

func TestASignerObeysTheWithdrawalsOfAnEndedLogAndPassesThemOn(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.keepLog(t)
	b.LogWithdrawal(t, b.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: b.release.ID})
	b.publish(t)
	wantRefusal(t, b.decide(t, b.decideCase()).Error, bus.KindDenied, "withdrawn")
	decideSameFiles := func(b *bench) *bus.Error {
		release := b.Open(t, evidencetest.Suite, evidencetest.Source, 1)
		b.publish(t)
		return b.decide(t, b.caseOf(t, release, b.release.Artifacts...)).Error
	}

	survivor := newBenchAt(t, evidencetest.Options{}, 2)
	b.endLog(t, "ended.example.org", survivor)
	wantRefusal(t, decideSameFiles(survivor), bus.KindDenied, "before a restore")

	newcomer := newBenchAt(t, evidencetest.Options{}, 2)
	newcomer.logLoss(t, survivor.reported(t))
	wantRefusal(t, decideSameFiles(newcomer), bus.KindDenied, "before a restore")
}

func TestALostWithdrawalStopsAllAttemptsAtItsRequest(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	request := b.signRequest(t)
	b.logLoss(t, attest.Lost{Withdrawals: []attest.LostWithdrawal{
		{Statement: attest.SHA256([]byte("a withdrawal")), Role: attest.RoleAdmin, By: "alice", Request: request.Request.Digest()},
	}})
	wantRefusal(t, b.signer.Sign(t.Context(), request).Error, bus.KindDenied, "withdrawn")
}

func TestALostWithdrawalKeepsAFileOutOfIndexesUntilItIsLifted(t *testing.T) {
	b := newIndexBench(t, attest.IndexAll)
	b.decided(t, hello1)
	lost := lostWithdrawalOf(attest.SHA256([]byte(hello1.Content)))
	b.logLoss(t, lost)
	index := b.archive.release(b.clock, hello1)
	b.wantRefused(t, index, hello1.FileName(), "withdrawn by alice")
	b.liftLost(t, lost.IDs()[0])
	b.publishIndex(t, index)
}

func TestALostWithdrawalStopsAnApproval(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	tag := b.NewApprovedTag()
	b.decideApproved(t, tag)
	b.logLoss(t, lostWithdrawalOf(tag.Approval.SHA256))
	wantRefusal(t, b.askToSign(t, tag).Error, bus.KindDenied, "before a restore")
}

// An admin's withdrawal frees the name, but a coordinator alone can claim a lost one.
func TestALostWithdrawalFreesNoTagName(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	b.finish(t, first)
	b.logLoss(t, lostWithdrawalOf(first.Approval.SHA256))
	wantRefusal(t, b.submit(t, other).Error, bus.KindDenied, "other content")
}

func TestALostNameInTheLogIsTakenUntilItIsLifted(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	file := evidencetest.File(t, "lost_1_all.deb", "other")
	name := attest.LostName{Suite: evidencetest.Suite, Name: file.Name, SHA256: attest.SHA256([]byte("signed before"))}
	release := b.Open(t, evidencetest.Suite, "lost", 1)
	b.logLoss(t, attest.Lost{Names: []attest.LostName{name}})
	wantRefusal(t, b.decide(t, b.caseOf(t, release, file)).Error, bus.KindDenied, name.ID().String())
	b.liftLost(t, name.ID())
	if err := b.decide(t, b.caseOf(t, release, file)).Error; err != nil {
		t.Errorf("after the lift: %v", err)
	}
}

func TestALostNameIsTakenUnderAllItsSpellings(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	release := b.OpenVersion(t, evidencetest.Suite, "hello", "1.0", 1)
	b.logLoss(t, attest.Lost{Names: []attest.LostName{
		{Suite: evidencetest.Suite, Source: "hello", Version: "1.0", Name: "hello@1.0@amd64@tool.bin", SHA256: attest.SHA256([]byte("signed before"))},
	}})
	other := evidencetest.File(t, "tool.bin", "other")
	wantRefusal(t, b.decide(t, b.caseOf(t, release, other)).Error, bus.KindDenied, "before a restore")
}

package signer_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
)

// twoTags returns approvals of one tag name for two commits.
func (b *approvedBench) twoTags() (first, other *evidencetest.Approved) {
	first, other = b.NewApprovedTag(), b.NewApprovedTag()
	other.SetTag(strings.Repeat("b2", 20))
	return first, other
}

func TestASignedTagHoldsItsNameUntilItIsWithdrawn(t *testing.T) {
	for name, logged := range map[string]bool{"logged": true, "kept out of the log": false} {
		t.Run(name, func(t *testing.T) {
			b := newApprovedBench(t, evidencetest.Options{})
			first, other := b.twoTags()
			b.decideApproved(t, first)
			if made := b.signApproved(t, first).Made; logged {
				b.log(t, made)
				b.state = t.TempDir() // the log is enough
			}
			b.restart(t)
			b.outlive(first, other)
			wantRefusal(t, b.submit(t, other).Error, bus.KindDenied, "tag "+evidencetest.TagName)
			forged := *other
			forged.Decision.Decided = b.clock
			forged.Sign(t)
			b.publish(t)
			wantRefusal(t, b.askToSign(t, &forged).Error, bus.KindDenied, "tag "+evidencetest.TagName)
			b.expectDeviceAsked(t, 1)
			b.withdraw(t, first)
			b.clock++
			b.finish(t, other)
		})
	}
}

func TestAnUnsignedTagHoldsItsNameUntilItsApprovalEnds(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	b.decideApproved(t, first)
	wantRefusal(t, b.submit(t, other).Error, bus.KindDenied, "tag "+evidencetest.TagName)
	b.outlive(first, other)
	b.finish(t, other)
}

func TestAWithdrawalFreesTheNameOfATagAtOnce(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	b.finish(t, first)
	b.withdraw(t, first)
	b.finish(t, other)
}

func TestTwoSourcesMayHaveTagsOfOneName(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	other.Approval.Source = "another"
	b.submit(t, other)
	b.finish(t, first)
	b.finish(t, other)
}

func TestTwoTextsOfOneTagAreNotDecidedBeforeTheLogKnows(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	first, other := b.twoTags()
	for range 2 { // the answer may get lost
		if e := b.submit(t, first).Error; e != nil {
			t.Fatal(e)
		}
	}
	wantRefusal(t, b.submit(t, other).Error, bus.KindNotReady, "a moment ago with another text")
	b.clock += 600
	b.finish(t, other)
}

package signer_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// sameBytes logs another request for the release's source that has the same result,
// with its decision, and returns what asks for its signatures.
func (b *bench) sameBytes(t *testing.T) bus.SignRequest {
	t.Helper()
	o := b.Open(t, evidencetest.Suite, evidencetest.Source, 1)
	c := b.caseOf(t, o, b.release.Artifacts...)
	d := o.Decided(t, b.World, b.release.Artifacts...)
	d.Decided, d.Votes = evidencetest.Opened+150, nil
	for _, v := range c.Votes {
		d.Votes = append(d.Votes, v.Digest())
	}
	attest.SortDigests(d.Votes)
	sealed, err := d.Seal(b.Signer)
	testkit.Check(t, err)
	index := b.Log.Append(t, sealed, b.Signer.VerifierKey)
	req := b.signRequest(t)
	req.Decision, req.Opening, req.Request, req.Claim, req.Votes = sealed, o.Opening, o.Request, nil, c.Votes
	req.Proof.Index = index
	return req
}

func TestWithdrawnFilesAreNeitherDecidedNorSignedInAnotherRelease(t *testing.T) {
	for name, test := range map[string]struct {
		withdraw func(b *bench) *attest.Envelope
		refused  bool
	}{
		"withdrawn by an admin": {func(b *bench) *attest.Envelope {
			return b.LogWithdrawal(t, b.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: b.release.ID})
		}, true},
		"withdrawn by their publisher": {func(b *bench) *attest.Envelope {
			return b.LogWithdrawal(t, b.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: b.release.ID})
		}, true},
		"not withdrawn with their release": {func(b *bench) *attest.Envelope {
			return b.LogWithdrawal(t, b.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: b.release.ID, OnlyRelease: true})
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, evidencetest.Options{})
			// One is decided before the withdrawal, the other is still to be decided.
			decided := b.sameBytes(t)
			undecided := b.caseOf(t, b.Open(t, evidencetest.Suite, evidencetest.Source, 1), b.release.Artifacts...)
			withdrawal := test.withdraw(b)
			b.publish(t)
			if test.refused {
				for _, e := range []*bus.Error{b.decide(t, undecided).Error, b.signer.Sign(t.Context(), decided).Error} {
					wantRefusal(t, e, bus.KindDenied, "the file "+b.release.Artifacts[0].Name+" was withdrawn by ")
				}
				if n := b.device.signCalls.Load(); n != 0 {
					t.Errorf("the device was asked %d times", n)
				}
				b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Lift(t, b.Admins, withdrawal))
				b.publish(t)
			}
			if e := b.decide(t, undecided).Error; e != nil {
				t.Errorf("deciding, with nothing against it: %v", e)
			}
			if e := b.signer.Sign(t.Context(), decided).Error; e != nil {
				t.Errorf("signing, with nothing against it: %v", e)
			}
			wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindDenied, "was withdrawn according to the log")
		})
	}
}

func TestAReleaseWithAFileThatAnAdminWithdrewIsNeitherDecidedNorSigned(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	undecided := b.caseOf(t, b.Open(t, evidencetest.Suite, evidencetest.Source, 1), b.release.Artifacts...)
	file := b.release.Artifacts[len(b.release.Artifacts)-1]
	withdrawal := b.LogWithdrawal(t, b.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: file.SHA256})
	b.publish(t)
	for _, e := range []*bus.Error{b.decide(t, undecided).Error, b.signer.Sign(t.Context(), b.signRequest(t)).Error} {
		wantRefusal(t, e, bus.KindDenied, "the file "+file.Name+" was withdrawn by admin admin-1 at log entry")
	}
	if n := b.device.signCalls.Load(); n != 0 {
		t.Errorf("the device was asked %d times", n)
	}
	b.Log.Record(t, attest.RecordApproval, b.Coordinator, evidencetest.Lift(t, b.Admins, withdrawal))
	b.publish(t)
	for _, e := range []*bus.Error{b.decide(t, undecided).Error, b.signer.Sign(t.Context(), b.signRequest(t)).Error} {
		if e != nil {
			t.Errorf("after the withdrawal was lifted: %v", e)
		}
	}
}

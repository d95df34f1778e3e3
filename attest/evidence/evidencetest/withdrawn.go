package evidencetest

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// LogWithdrawal logs a withdrawal as it is and returns its statement.
func (w *World) LogWithdrawal(tb testing.TB, key attest.SigningKey, withdrawal attest.Withdrawal) *attest.Envelope {
	tb.Helper()
	withdrawal.By, withdrawal.Reason = key.Name(), "malware"
	if withdrawal.At.IsZero() {
		withdrawal.At = w.at(Opened) + 50
	}
	e := seal(tb, key, withdrawal)
	w.Log.Record(tb, attest.RecordWithdrawal, w.Coordinator, e)
	return e
}

// Lift returns an approval to lift withdrawals, signed by some admins.
func Lift(tb testing.TB, admins []attest.SigningKey, withdrawals ...*attest.Envelope) *attest.Envelope {
	tb.Helper()
	a := attest.Approval{Kind: attest.ApprovalLift, Reason: "a false alarm", At: Opened + 60}
	for _, e := range withdrawals {
		a.Digests = append(a.Digests, e.Digest())
	}
	return approve(tb, admins, a)
}

// Exempt returns an approval that exempts files, signed by some admins.
func Exempt(tb testing.TB, admins []attest.SigningKey, at, until attest.Time, files ...attest.Digest) *attest.Envelope {
	tb.Helper()
	return approve(tb, admins, attest.Approval{Kind: attest.ApprovalListing, Digests: files, Reason: "cannot be built again", At: at, Until: until})
}

func approve(tb testing.TB, admins []attest.SigningKey, a attest.Approval) *attest.Envelope {
	tb.Helper()
	attest.SortDigests(a.Digests)
	e := seal(tb, admins[0], a)
	for _, admin := range admins[1:] {
		if err := e.AddSignature(admin); err != nil {
			tb.Fatal(err)
		}
	}
	return e
}

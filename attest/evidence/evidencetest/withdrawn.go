package evidencetest

import (
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// LogWithdrawal logs a withdrawal, the statement that stops a release or file, and returns
// its envelope. It sets the author and the reason, and the time if that is zero. It seals
// the statement with key, without checking that key may withdraw.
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

// Lift returns an approval, signed by admins, that cancels withdrawals.
func Lift(tb testing.TB, admins []attest.SigningKey, withdrawals ...*attest.Envelope) *attest.Envelope {
	tb.Helper()
	a := attest.Approval{Kind: attest.ApprovalLift, Reason: "a false alarm", At: Opened + 60}
	for _, e := range withdrawals {
		a.Digests = append(a.Digests, e.Digest())
	}
	return approve(tb, admins, a)
}

// Exempt returns an approval, signed by admins, that lets an index list files without a
// decision about them. It is valid from the time at to the time until.
func Exempt(tb testing.TB, admins []attest.SigningKey, at, until attest.Time, files ...attest.Digest) *attest.Envelope {
	tb.Helper()
	return approve(tb, admins, attest.Approval{Kind: attest.ApprovalListing, Digests: files, Reason: "cannot be built again", At: at, Until: until})
}

// ExemptNames is like [Exempt], but for the packages of [Suite] with the given names. All
// admins sign it.
func (w *World) ExemptNames(tb testing.TB, at, until attest.Time, names ...string) *attest.Envelope {
	tb.Helper()
	x := attest.NameExemption{
		Period: attest.Period{At: at, Until: until}, Log: w.Policy.Log.Origin, Suite: Suite,
		Packages: slices.Sorted(slices.Values(names)), Reason: "does not reproduce",
	}
	return addSignatures(tb, seal(tb, w.Admins[0], x), w.Admins[1:])
}

// Rollback returns an unsigned rollback: a permission for the named index of [Suite] to
// offer the earlier version 1.0 of hello again. It is valid for an hour from at, and its
// digests are made up.
func (w *World) Rollback(index string, at attest.Time) attest.Rollback {
	return attest.Rollback{
		Period: attest.Period{At: at, Until: at.Add(time.Hour)}, Log: w.Policy.Log.Origin, Suite: Suite, Index: index,
		Entries:  []attest.RollbackEntry{{SHA256: attest.Digest{1}, Name: "hello", Version: "1.0", Architecture: "amd64", Relations: attest.SHA256(nil)}},
		Replaces: []attest.Digest{{2}}, Beside: []attest.Digest{{3}}, Reason: "crashes",
	}
}

// Permit returns the rollback r, signed by admins.
func Permit(tb testing.TB, admins []attest.SigningKey, r attest.Rollback) *attest.Envelope {
	tb.Helper()
	return addSignatures(tb, seal(tb, admins[0], r), admins[1:])
}

func approve(tb testing.TB, admins []attest.SigningKey, a attest.Approval) *attest.Envelope {
	tb.Helper()
	attest.SortDigests(a.Digests)
	return addSignatures(tb, seal(tb, admins[0], a), admins[1:])
}

func addSignatures(tb testing.TB, e *attest.Envelope, admins []attest.SigningKey) *attest.Envelope {
	tb.Helper()
	for _, admin := range admins {
		if err := e.AddSignature(admin); err != nil {
			tb.Fatal(err)
		}
	}
	return e
}

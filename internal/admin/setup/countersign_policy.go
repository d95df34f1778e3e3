package setup

import (
	"context"

	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

// This file adds an admin's signature to a policy that another admin has sent, and
// determines the next step. The admin need not know whether the policy is an ordinary
// change, completes a restore, or switches to a new log.

// CountersignStep is what the admins have to do next with a countersigned policy.
type CountersignStep int

// The steps.
const (
	AsUsual       CountersignStep = iota // follow Result.State, as after any other change
	FinishRestore                        // run restore --in-place on the restored machine
	SwitchLog                            // run log switch
)

// Countersigned is a countersigned policy with its next step.
type Countersigned struct {
	policyedit.Result

	// Proposal is the proposal as it was carried out. Its Submit is nil if this admin
	// cannot submit the policy.
	Proposal policyedit.Proposal
	Next     CountersignStep
}

// CountersignPolicy signs the policy in file. It also submits the policy if p.Submit is set, isOnline
// is true, and the policy has enough signatures and keeps the log's key.
//
// p.Current is the policy to compare it with. isOnline is true if p.Current comes from the
// coordinator, and false if it comes from a trust file (a local copy of the policies),
// which may be outdated.
func CountersignPolicy(ctx context.Context, file string, p policyedit.Proposal, isOnline bool) (Countersigned, error) {
	next, err := policyedit.Read(file)
	if err != nil {
		return Countersigned{}, err
	}
	// A policy that changes the log's key cannot be submitted in the ordinary way.
	changesLog := next.Log.Key.Fingerprint() != p.Current.Log.Key.Fingerprint()
	if changesLog || !isOnline {
		p.Submit = nil
	}
	signed, err := p.Continue(ctx, file)
	if err != nil {
		return Countersigned{}, err
	}
	r := Countersigned{Result: signed, Proposal: p, Next: AsUsual}
	switch {
	case completesRestore(signed):
		r.Next = FinishRestore
	// Offline, the keys may differ only because the trust file is outdated.
	case signed.State == policyedit.Signed && changesLog && isOnline:
		r.Next = SwitchLog
	}
	return r, nil
}

// completesRestore reports whether r is an unsubmitted policy that begins the new log after
// a restore from a backup, and has enough signatures.
func completesRestore(r policyedit.Result) bool {
	if !BeginsRestoredLog(r.Policy) || r.State == policyedit.Submitted {
		return false
	}
	// Count against the policy's own admins. A restore does not change them, and the trust
	// file may be too old to know them.
	return policyedit.Count(r.Admins, r.Envelope).Missing == 0
}

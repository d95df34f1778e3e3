// Package countersign adds an admin's signature to a policy that another admin has sent, and decides what
// becomes of that policy. The admin need not know whether it is an ordinary change, a restore or a new log.
package countersign

import (
	"context"

	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// Step is what the admins have to do next with a countersigned policy.
type Step int

// The steps.
const (
	AsUsual       Step = iota // follow Result.State, as after any other change
	FinishRestore             // run restore --in-place on the restored machine
	SwitchLog                 // run log switch
)

// Result is a countersigned policy with its next step.
type Result struct {
	policyedit.Result

	// Proposal is the proposal as it was carried out. Its Submit is nil if this admin
	// cannot submit the policy.
	Proposal policyedit.Proposal
	Next     Step
}

// Policy signs the policy in file, and submits it if that is possible. p.Current must be
// the policy in force. isOnline is true if p.Current comes from the coordinator, and false
// if it comes from a trust file.
func Policy(ctx context.Context, file string, p policyedit.Proposal, isOnline bool) (Result, error) {
	next, err := policyedit.Read(file)
	if err != nil {
		return Result{}, err
	}
	// A policy that changes the log's key cannot be submitted in the ordinary way.
	changesLog := next.Log.Key.Fingerprint() != p.Current.Log.Key.Fingerprint()
	if changesLog || !isOnline {
		p.Submit = nil
	}
	signed, err := p.Continue(ctx, file)
	if err != nil {
		return Result{}, err
	}
	r := Result{Result: signed, Proposal: p, Next: AsUsual}
	switch {
	case completesRestore(signed):
		r.Next = FinishRestore
	case signed.State == policyedit.Signed && changesLog && isOnline: // An old trust file may only have missed a switch.
		r.Next = SwitchLog
	}
	return r, nil
}

// completesRestore reports whether r is an unsubmitted policy that begins a restored log
// and has enough signatures.
func completesRestore(r policyedit.Result) bool {
	if !setup.BeginsRestoredLog(r.Policy) || r.State == policyedit.Submitted {
		return false
	}
	// A restore keeps the admins, so they count even if the trust file is too old to know them.
	return policyedit.Count(r.Admins, r.Envelope).Missing == 0
}

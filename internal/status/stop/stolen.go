// Package stop says whether the admins have stopped something on which a logged decision rests.
//
// A decision stays valid when its policy ends, or each renewal would strand the releases that wait
// for the HSM. What ends it is a withdrawal, a key that is declared stolen, or a tag key that is
// removed. The signer asks before it signs, and monitors ask when a signature is logged.
package stop

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// Decision is a logged decision of any kind.
type Decision struct {
	Policy *policy.Version // under which it was made
	Entry  int64           // in the log
	// Signer, Publisher and Coordinator are the names of those without whom there would be no
	// decision. One that had no part is empty.
	Signer, Publisher, Coordinator string
}

// Stolen returns an error if the newest policy declares stolen, at the decision's entry, the key of
// one of its authors, of its log or of a witness. Any witness counts, because it is not known whose
// cosignatures the evidence will have.
func (d Decision) Stolen(newest *policy.Version) error {
	if newest.Stolen == nil {
		return nil
	}
	errs := []error{d.checkKeyNotStolen(newest, "log", d.Policy.Log.Key)}
	if key, err := d.Policy.SignerKey(d.Signer); err == nil {
		errs = append(errs, d.checkKeyNotStolen(newest, "signer", key))
	}
	if key, err := d.Policy.PublisherKey(d.Publisher); err == nil {
		errs = append(errs, d.checkKeyNotStolen(newest, "publisher", key))
	}
	if key, err := d.Policy.CoordinatorKey(d.Coordinator); err == nil {
		errs = append(errs, d.checkKeyNotStolen(newest, "coordinator", key))
	}
	for _, w := range d.Policy.Witnesses.Keys {
		errs = append(errs, d.checkKeyNotStolen(newest, "witness", w.Key))
	}
	return cmp.Or(errs...)
}

func (d Decision) checkKeyNotStolen(newest *policy.Version, role string, key attest.VerifierKey) error {
	s, stolen := newest.StolenAt(key, d.Entry)
	if !stolen {
		return nil
	}
	return fmt.Errorf("the decision at log entry %d rests on the key of %s %s, which policy %d declares stolen since entry %d",
		d.Entry, role, key.Name(), newest.Serial, s.Since)
}

// Quorum returns an error if too few operators agree on a decided set without the rebuilders whose
// keys are stolen. The case has the verified votes of the decision.
func (d Decision) Quorum(newest *policy.Version, c policy.Case, decided attest.Decision) error {
	var cause error
	without := c
	without.Votes = slices.DeleteFunc(slices.Clone(c.Votes), func(vote policy.Vote) bool {
		key, err := d.Policy.RebuilderKey(vote.Rebuilder)
		if err == nil {
			err = d.checkKeyNotStolen(newest, "rebuilder", key)
		}
		cause = cmp.Or(cause, err)
		return err != nil
	})
	if cause == nil {
		return nil
	}
	// Removing votes can revive an operator who voted for two sets, so both verdicts must list it.
	left := policy.Evaluate(without, decided.Decided).Agree
	agree := len(slices.DeleteFunc(policy.Evaluate(c, decided.Decided).Agree, func(operator string) bool { return !slices.Contains(left, operator) }))
	if agree < decided.Threshold {
		return fmt.Errorf("%w; without it, %d of the %d required operators agree", cause, agree, decided.Threshold)
	}
	return nil
}

// Approved returns a decision by approval that is in the log.
func Approved(log *translog.Follower, s translog.ApprovedState) Decision {
	under, _ := log.Chain().ByDigest(s.Decision.Policy) // the log has no decision under an unknown policy
	return Decision{Policy: under, Entry: s.Index, Signer: s.Decision.Signer}
}

// Approval returns an error if what a decision by approval is about is withdrawn, or if too few of
// its approvers are left without those whose keys are stolen.
func Approval(log *translog.Follower, s translog.ApprovedState) error {
	if w, withdrawn := log.WithdrawnApproval(s.Approval); withdrawn {
		return fmt.Errorf("%s was withdrawn by %s %s at log entry %d", s.Approval.Subject(), w.Role, w.By, w.Index)
	}
	if err := LostWithdrawal(log, s.Approval.Subject(), s.Approval.SHA256, ""); err != nil {
		return err
	}
	d := Approved(log, s)
	eligible, err := d.Policy.Eligible(s.Approval.Suite, s.Approval.Kind)
	if err != nil {
		return err
	}
	var cause error
	left := len(s.Decision.Approvers)
	for _, key := range eligible.Keys {
		if err := d.checkKeyNotStolen(log.InForce(), "approver", key); err != nil && slices.Contains(s.Decision.Approvers, key.Name()) {
			cause = err
			left--
		}
	}
	if left < s.Decision.Threshold {
		return fmt.Errorf("%w; without it, %s has %d of the %d required approvers", cause, s.Approval.Subject(), left, s.Decision.Threshold)
	}
	return nil
}

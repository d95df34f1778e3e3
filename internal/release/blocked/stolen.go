// Package blocked checks whether a logged decision has been stopped, which means that it must
// no longer lead to a signature.
//
// A decision stays valid when its policy ends. Otherwise each renewal of the policy would
// strand the releases that wait for the HSM. A decision can be stopped when an admin or its
// publisher withdraws it, when the admins declare a key stolen, or when they tighten the
// rules for Git tags. The signer runs these checks before it signs, and monitors repeat
// some of them when a signature is logged.
package blocked

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// Decision is a logged decision of any kind.
type Decision struct {
	Policy *policy.Version // the policy under which the signer decided
	Entry  int64           // the number of the decision's log entry
	// Signer, Publisher and Coordinator name the parties without whom there would be no decision.
	// A name is empty if no party had that role.
	Signer, Publisher, Coordinator string
}

// CheckNotStolen returns an error if newest declares that the key of the log, of a witness,
// or of d's signer, publisher or coordinator was already stolen at d's log entry. Any
// witness counts, because it is not known whose cosignatures the evidence will contain.
func (d Decision) CheckNotStolen(newest *policy.Version) error {
	if newest.Stolen == nil {
		return nil
	}
	if err := d.checkKeyNotStolen(newest, "log", d.Policy.Log.Key); err != nil {
		return err
	}
	authors := []struct {
		role, name string
		keyOf      func(name string) (attest.VerifierKey, error)
	}{
		{"signer", d.Signer, d.Policy.SignerKey},
		{"publisher", d.Publisher, d.Policy.PublisherKey},
		{"coordinator", d.Coordinator, d.Policy.CoordinatorKey},
	}
	for _, author := range authors {
		key, err := author.keyOf(author.name)
		if err != nil {
			continue // No party of the policy had this role in the decision.
		}
		if err := d.checkKeyNotStolen(newest, author.role, key); err != nil {
			return err
		}
	}
	for _, w := range d.Policy.Witnesses.Keys {
		if err := d.checkKeyNotStolen(newest, "witness", w.Key); err != nil {
			return err
		}
	}
	return nil
}

// checkKeyNotStolen refuses a key that, according to the newest policy, was already stolen at the
// decision's log entry.
func (d Decision) checkKeyNotStolen(newest *policy.Version, role string, key attest.VerifierKey) error {
	s, stolen := newest.StolenAt(key, d.Entry)
	if !stolen {
		return nil
	}
	return fmt.Errorf("the decision at log entry %d depends on the key of %s %s, which policy %d declares stolen since entry %d",
		d.Entry, role, key.Name(), newest.Serial, s.Since)
}

// Quorum returns an error if votes were cast with keys that newest declares stolen, and too
// few operators agree without them. c must hold the verified votes of the decision.
func (d Decision) Quorum(newest *policy.Version, c policy.Case, decided attest.Decision) error {
	var cause error // names the first stolen key
	withoutStolen := c
	withoutStolen.Votes = nil
	for _, vote := range c.Votes {
		err := d.checkVoteNotStolen(newest, vote)
		if err == nil {
			withoutStolen.Votes = append(withoutStolen.Votes, vote)
		} else if cause == nil {
			cause = err
		}
	}
	if cause == nil {
		return nil
	}
	// An operator who voted for two sets does not count, but would count again if one of the two votes
	// were removed. So an operator must agree both with and without the stolen keys.
	agreeWithout := policy.Evaluate(withoutStolen, decided.Decided).Agree
	agree := 0
	for _, operator := range policy.Evaluate(c, decided.Decided).Agree {
		if slices.Contains(agreeWithout, operator) {
			agree++
		}
	}
	if agree < decided.Threshold {
		return fmt.Errorf("%w; without it, %d of the %d required operators agree", cause, agree, decided.Threshold)
	}
	return nil
}

// checkVoteNotStolen refuses a vote whose rebuilder's key was already stolen at the decision's log entry.
func (d Decision) checkVoteNotStolen(newest *policy.Version, vote policy.Vote) error {
	key, err := d.Policy.RebuilderKey(vote.Rebuilder)
	if err != nil {
		return err
	}
	return d.checkKeyNotStolen(newest, "rebuilder", key)
}

// DecisionOfApproval returns the [Decision] for the logged approval s.
func DecisionOfApproval(log *translog.Follower, s translog.ApprovedState) Decision {
	// The follower accepts no decision under an unknown policy, so the lookup cannot fail.
	under, _ := log.Chain().ByDigest(s.Decision.Policy)
	return Decision{Policy: under, Entry: s.Index, Signer: s.Decision.Signer}
}

// CheckApproval checks the decision s about a file or tag that people approved instead of
// rebuilding it. It returns an error if the file or tag is withdrawn, or if too few
// approvers remain once those with stolen keys are excluded.
func CheckApproval(log *translog.Follower, s translog.ApprovedState) error {
	if w, withdrawn := log.WithdrawnApproval(s.Approval); withdrawn {
		return fmt.Errorf("%s was withdrawn by %s %s at log entry %d", s.Approval.Subject(), w.Role, w.By, w.Index)
	}
	if err := CheckNoLostWithdrawal(log, s.Approval.Subject(), s.Approval.SHA256, ""); err != nil {
		return err
	}
	d := DecisionOfApproval(log, s)
	eligible, err := d.Policy.Eligible(s.Approval.Suite, s.Approval.Kind)
	if err != nil {
		return err
	}
	var cause error
	left := len(s.Decision.Approvers)
	for _, key := range eligible.Keys {
		err := d.checkKeyNotStolen(log.InForce(), "approver", key)
		if err != nil && slices.Contains(s.Decision.Approvers, key.Name()) {
			cause = err
			left--
		}
	}
	if left < s.Decision.Threshold {
		return fmt.Errorf("%w; without it, %s has %d of the %d required approvers", cause, s.Approval.Subject(), left, s.Decision.Threshold)
	}
	return nil
}

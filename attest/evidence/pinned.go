package evidence

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// ErrStolen says that a decision depends on a key that the pinned policy declares stolen at
// the decision's entry of the log. No proof changes that.
var ErrStolen = errors.New("the decision depends on a stolen key")

// decidedCase is a release, an index or an approval that was verified under its own policy.
// What is left is to hold it against the pinned one.
type decidedCase interface {
	loggedDecision() loggedDecision
	// checkUnder reports why the decision does not follow from the rules of a policy, by the
	// time of some witnesses, and with only the keys of rebuilders or approvers that count and
	// that these rules have under the same name. The dates of the policy do not matter.
	checkUnder(rules *policy.Policy, witnesses policy.Witnesses, counts func(attest.VerifierKey) bool) error
}

// loggedDecision is the entry of a decision, and those without whose signatures there is none.
type loggedDecision struct {
	decision *Sigstore
	entry    int64
	authors  []author
}

// author is a party, with the way to its key in a policy.
type author struct {
	role, name string
	key        func(p *policy.Policy, name string) (attest.VerifierKey, error)
}

// checkAgainstPinned takes the steps that follow those under a decision's own policy.
func (p *policyPath) checkAgainstPinned(c decidedCase) ([]Step, error) {
	var steps []step
	if p.pinned.Stolen != nil {
		// First, so that nobody is sent for a proof that cannot help.
		steps = append(steps, step{"stolen keys", func() (string, error) { return p.checkNotStolen(c) }})
	}
	if p.ownPolicyEnded() {
		steps = append(steps, step{"ended policy", func() (string, error) { return p.checkEndedPolicy(c) }})
	}
	return runSteps(steps)
}

// checkNotStolen verifies that the decision holds without the keys that were stolen at its entry.
// That the entry is where the evidence says is for [path.checkEndedPolicy].
func (p *policyPath) checkNotStolen(c decidedCase) (string, error) {
	f := c.loggedDecision()
	var found []policy.Stolen
	counts := func(key attest.VerifierKey) bool {
		s, stolen := p.stolenAt(key, f.entry)
		if stolen {
			found = append(found, s)
		}
		return !stolen
	}
	refuse := func(why string) (string, error) {
		return "", fmt.Errorf("%w: it is entry %d, and policy %d declares the key of %s stolen since entry %d; %s",
			ErrStolen, f.entry, p.pinned.Serial, found[0].Key.Name(), found[0].Since, why)
	}
	for _, a := range f.authors {
		key, err := a.key(&p.own.Policy, a.name)
		if err != nil {
			return "", err
		}
		if !counts(key) {
			return refuse("that is its " + a.role)
		}
	}
	if !counts(p.own.Log.Key) {
		return refuse("that is its log")
	}
	witnesses := p.witnesses
	witnesses.Keys = slices.DeleteFunc(slices.Clone(witnesses.Keys), func(w policy.Witness) bool { return !counts(w.Key) })
	if err := c.checkUnder(&p.own.Policy, witnesses, counts); err != nil {
		if len(found) == 0 {
			return "", err
		}
		return refuse("without it, " + err.Error())
	}
	return fmt.Sprintf("the decision depends on no key that policy %d declares stolen at entry %d", p.pinned.Serial, f.entry), nil
}

// stolenAt returns the pinned policy's declaration by which a key does not count in the decision at an entry.
func (p *policyPath) stolenAt(key attest.VerifierKey, entry int64) (policy.Stolen, bool) {
	if !p.ownPolicyEnded() {
		entry = math.MaxInt64 // it comes after the declaration, whatever its log says
	}
	return p.pinned.StolenAt(key, entry)
}

// checkEndedPolicy verifies that a decision under an ended policy was not made afterwards, with
// keys that the pinned policy has given up.
func (p *policyPath) checkEndedPolicy(c decidedCase) (string, error) {
	if why := p.checkSatisfiesPinned(c); why != nil {
		return p.checkProof(c.loggedDecision(), why)
	}
	return fmt.Sprintf("the decision under policy %d satisfies the keys and rules of the pinned policy %d too", p.own.Serial, p.pinned.Serial), nil
}

// checkSatisfiesPinned reports why the decision could not have been made under the pinned policy.
// If it could, its age does not matter: whoever can forge it can forge one of today.
func (p *policyPath) checkSatisfiesPinned(c decidedCase) error {
	for _, a := range c.loggedDecision().authors {
		if !p.hasSameKey(a) {
			return fmt.Errorf("the key of %s %s is no longer valid", a.role, a.name)
		}
	}
	if !sameKey(p.own.Log.Key, p.pinned.Log.Key) {
		return errors.New("the log has another key")
	}
	return c.checkUnder(&p.pinned.Policy, p.trustedWitnesses, func(attest.VerifierKey) bool { return true })
}

// hasSameKey reports whether a party has the same key in its own and in the pinned policy.
func (p *policyPath) hasSameKey(a author) bool {
	then, err := a.key(&p.own.Policy, a.name)
	now, pinnedErr := a.key(&p.pinned.Policy, a.name)
	return err == nil && pinnedErr == nil && sameKey(then, now)
}

func sameKey(a, b attest.VerifierKey) bool { return a.String() == b.String() }

// witnessTimes returns when witnesses saw the checkpoint of a decision.
func decisionWitnessTime(witnesses policy.Witnesses, decision *Sigstore) (attest.Time, error) {
	proof, err := decision.proof()
	if err != nil {
		return 0, err
	}
	return checkpointWitnessTime(witnesses, proof.Checkpoint)
}

// checkpointWitnessTime is [witnessTime] for witnesses that may have become too few for their quorum.
func checkpointWitnessTime(witnesses policy.Witnesses, checkpoint []byte) (attest.Time, error) {
	if len(witnesses.Keys) < witnesses.Quorum {
		return 0, fmt.Errorf("too few witnesses are left: %d of %d", len(witnesses.Keys), witnesses.Quorum)
	}
	at, _, err := witnessTime(witnesses, checkpoint)
	if err != nil {
		return 0, fmt.Errorf("its checkpoint is %w", err)
	}
	return at, nil
}

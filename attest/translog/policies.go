package translog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// ErrPinNotLogged says that the log has not reached the pinned policy.
var ErrPinNotLogged = errors.New("the pinned policy is not in the log")

// policies are what a follower knows of policies. Entries are judged by the logged ones alone.
// The pinned policy only says whether these are the right chain.
type policies struct {
	known  *policy.Chain // the caller's, with the logged ones added
	pinned *policy.Version

	logged  []*policy.Version       // that came into force, in this order
	entries map[attest.Digest]int64 // where each was logged
}

// InForce returns the policy in force after the entries that were read: the last one that they
// brought. Before the first it is the oldest known policy.
func (f *Follower) InForce() *policy.Version { return f.policies.inForce() }

// Policies returns the policies that were in force so far, oldest first.
func (f *Follower) Policies() []*policy.Version { return slices.Clone(f.policies.soFar()) }

// Pending returns an error that wraps [ErrPinNotLogged] while the policy in force is older than
// the pinned one. Sign nothing then: the log is held back, or that policy was not submitted.
func (f *Follower) Pending() error {
	if pinned, inForce := f.policies.pinned, f.InForce(); inForce.Serial < pinned.Serial {
		return fmt.Errorf("%w: policy %d (%s) is pinned, policy %d is in force", ErrPinNotLogged, pinned.Serial, pinned.Digest.Short(), inForce.Serial)
	}
	return nil
}

func (p *policies) soFar() []*policy.Version {
	if len(p.logged) == 0 {
		return []*policy.Version{p.known.Oldest()}
	}
	return p.logged
}

func (p *policies) inForce() *policy.Version {
	all := p.soFar()
	return all[len(all)-1]
}

// find returns a policy that was in force, and the one that ended it, if any.
func (p *policies) find(digest attest.Digest) (version, next *policy.Version) {
	for _, v := range slices.Backward(p.soFar()) {
		if v.Digest == digest {
			return v, next
		}
		next = v
	}
	return nil, nil
}

// checkSuccessor reports why the policy in the entry at an index does not come into force.
func (p *policies) checkSuccessor(at int64, e *attest.Envelope) error {
	if first, twice := p.entries[e.Digest()]; twice {
		return fmt.Errorf("policy %s is in the log already, at entry %d", e.Digest().Short(), first)
	}
	err := policy.ChainOf(p.soFar()...).Check(e)
	if v, trusted := p.known.ByDigest(e.Digest()); trusted && (at == 0 || p.isImposed(v)) {
		_, err = policy.Pin(e)
	}
	return err
}

// isImposed reports whether a trusted policy is the next one although the admins in force did not
// sign it. After their keys were lost, pinning it is the only way to continue.
func (p *policies) isImposed(v *policy.Version) bool {
	inForce := p.inForce()
	return v.Previous == inForce.Digest && errors.Is(policy.ChainOf(inForce).Check(v.Envelope), policy.ErrNotSigned)
}

// explainFirstPolicy reports why nothing can be read of a log whose first policy does not follow from the
// known ones. It returns nil if e is no signed policy at all.
func (p *policies) explainFirstPolicy(e *attest.Envelope) error {
	chain, err := policy.Pin(e)
	if err != nil {
		return nil //nolint:nilerr // the entry is invalid, like any other
	}
	first, oldest := chain.Newest(), p.known.Oldest()
	if first.Serial < oldest.Serial && !oldest.Previous.IsZero() {
		return fmt.Errorf("%w: policy %d, but the oldest known policy is %d, and the log does not serve %s, the one before it",
			ErrOldPolicy, first.Serial, oldest.Serial, oldest.Previous.Short())
	}
	return fmt.Errorf("%w: the log begins with policy %d (%s), which does not follow from policy %d (%s)",
		policy.ErrOtherChain, first.Serial, first.Digest.Short(), oldest.Serial, oldest.Digest.Short())
}

// checkAgreesWithPin reports that a policy which comes into force contradicts the pinned one.
func (p *policies) checkAgreesWithPin(e *attest.Envelope) error {
	trial := policy.ChainOf(p.known.Since(0)...)
	newest := trial.Newest()
	v, err := trial.Adopt(e)
	if err != nil || v.Serial <= newest.Serial {
		return err
	}
	if err := p.known.Check(e); err != nil { // the admins in force may be those whom the pin replaces
		return fmt.Errorf("%w: %w", policy.ErrOtherChain, err)
	}
	return nil
}

// learn brings the policy of an entry into force, and reports whether it is another one.
func (p *policies) learn(at int64, e *attest.Envelope) (changed bool, err error) {
	if at > 0 {
		p.logged = p.soFar()
	}
	v, err := p.known.Adopt(e)
	if err != nil {
		return false, err
	}
	if _, twice := p.entries[v.Digest]; !twice { // older programs stored facts of second entries
		p.entries[v.Digest] = at
	}
	if changed = at == 0 || v.Serial > p.inForce().Serial; changed {
		p.logged = append(p.logged, v)
	}
	return changed, nil
}

// whyLate says why a decision that is logged now under a policy is too late, "" if it is not.
func (p *policies) whyLate(version *policy.Version, decided attest.Time) string {
	if _, next := p.find(version.Digest); next != nil {
		return fmt.Sprintf("policy %d had ended with policy %d at log entry %d", version.Serial, next.Serial, p.entries[next.Digest])
	}
	if decided >= version.Expires {
		return fmt.Sprintf("policy %d had expired at %v", version.Serial, version.Expires)
	}
	return ""
}

package translog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// ErrPinNotLogged indicates that the entries read so far have not reached the pinned
// policy, the policy that the caller trusts from the start.
var ErrPinNotLogged = errors.New("the pinned policy is not in the log")

// policies tracks the policies of a [Follower]. It distinguishes three things:
//
//   - The pinned policy is the newest policy that the caller trusted from the start.
//   - The known policies are the caller's chain. The follower trusts all of them, even
//     those that the log has not reached yet.
//   - The policy in force is the last valid policy among the entries read so far.
//
// The follower verifies entries against the policies that have been in force, rather than
// against the pinned policy, so that followers with different pins agree. The known
// policies serve to check that the log has the expected chain. A known policy can also
// come into force although other followers reject it; see [policies.isImposed].
//
// For a policy in the log, the follower calls [policies.checkSuccessor] and
// [policies.checkAgreesWithPin], which change nothing, and then [policies.learn].
type policies struct {
	known  *policy.Chain // the caller's chain, to which the follower adds the logged policies
	pinned *policy.Version

	logged  []*policy.Version       // the policies that came into force, oldest first
	entries map[attest.Digest]int64 // the log entry of each policy, by its digest
}

// InForce returns the policy in force after the entries read so far, which is the last
// valid policy among them. If there is none yet, it returns the oldest known policy.
func (f *Follower) InForce() *policy.Version { return f.policies.inForce() }

// Policies returns the policies that were in force so far, oldest first.
func (f *Follower) Policies() []*policy.Version { return slices.Clone(f.policies.soFar()) }

// Pending returns an error that wraps [ErrPinNotLogged] while the policy in force is older
// than the pinned policy. The caller must then sign nothing: the server may be withholding
// newer entries, or the pinned policy may never have been submitted to the log.
func (f *Follower) Pending() error {
	pinned := f.policies.pinned
	inForce := f.InForce()
	if inForce.Serial < pinned.Serial {
		return fmt.Errorf("%w: policy %d (%s) is pinned, policy %d is in force", ErrPinNotLogged, pinned.Serial, pinned.Digest.Short(), inForce.Serial)
	}
	return nil
}

// soFar returns the policies that have been in force, oldest first. Until the log contains
// a policy, the oldest known policy is in force.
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

// findWithSuccessor returns the policy with the given digest if it has been in force, and
// its successor if it has one.
func (p *policies) findWithSuccessor(digest attest.Digest) (version, next *policy.Version) {
	for _, v := range slices.Backward(p.soFar()) {
		if v.Digest == digest {
			return v, next
		}
		next = v
	}
	return nil, nil
}

// checkSuccessor returns an error unless the policy in e may come into force at log index
// at. Normally the admins in force must have signed it. A known policy needs only the
// signatures of its own admins if it is the first entry of the log, or if
// [policies.isImposed] is true for it.
func (p *policies) checkSuccessor(at int64, e *attest.Envelope) error {
	if first, twice := p.entries[e.Digest()]; twice {
		return fmt.Errorf("policy %s is in the log already, at entry %d", e.Digest().Short(), first)
	}
	err := policy.ChainOf(p.soFar()...).Check(e)
	v, trusted := p.known.ByDigest(e.Digest())
	if trusted && (at == 0 || p.isImposed(v)) {
		// Replace the result above. Pin checks only the signatures of the policy's own
		// admins.
		_, err = policy.Pin(e)
	}
	return err
}

// isImposed reports whether the known policy v names the policy in force as its
// predecessor, although the admins in force did not sign v. If these admins have lost their
// keys, pinning such a policy is the only way to continue.
func (p *policies) isImposed(v *policy.Version) bool {
	inForce := p.inForce()
	return v.Previous == inForce.Digest && errors.Is(policy.ChainOf(inForce).Check(v.Envelope), policy.ErrNotSigned)
}

// explainFirstPolicy handles a policy e in the log's first entry that
// [policies.checkSuccessor] has rejected. If e is a valid policy that its own admins have
// signed, it returns an error that stops the follower. Otherwise it returns nil.
func (p *policies) explainFirstPolicy(e *attest.Envelope) error {
	chain, err := policy.Pin(e)
	if err != nil {
		return nil //nolint:nilerr // The caller ignores this entry like any other invalid entry.
	}
	first := chain.Newest()
	oldest := p.known.Oldest()
	// The log begins before the known policies, and the policies between them are missing.
	if first.Serial < oldest.Serial && !oldest.Previous.IsZero() {
		return fmt.Errorf("%w: policy %d, but the oldest known policy is %d, and the log does not serve %s, the one before it",
			ErrOldPolicy, first.Serial, oldest.Serial, oldest.Previous.Short())
	}
	return fmt.Errorf("%w: the log begins with policy %d (%s), which does not follow from policy %d (%s)",
		policy.ErrOtherChain, first.Serial, first.Digest.Short(), oldest.Serial, oldest.Digest.Short())
}

// checkAgreesWithPin refuses a policy that is about to come into force if it contradicts the chain that
// the caller trusts. It works on a copy, so that the chain stays unchanged.
func (p *policies) checkAgreesWithPin(e *attest.Envelope) error {
	trial := policy.ChainOf(p.known.Since(0)...)
	newest := trial.Newest()
	v, err := trial.Adopt(e)
	if err != nil {
		return err
	}
	if v.Serial <= newest.Serial {
		return nil
	}
	// The admins in force may be the very admins whom the pinned policy replaces. So a policy that is
	// newer than all known policies must also follow from the caller's chain.
	if err := p.known.Check(e); err != nil {
		return fmt.Errorf("%w: %w", policy.ErrOtherChain, err)
	}
	return nil
}

// learn records the policy at log index at, and reports whether it has become the policy in
// force.
func (p *policies) learn(at int64, e *attest.Envelope) (changed bool, err error) {
	// If the log does not begin with a policy, its first entries were under the oldest known policy.
	if at > 0 {
		p.logged = p.soFar()
	}
	v, err := p.known.Adopt(e)
	if err != nil {
		return false, err
	}
	// Older versions of this program also recorded a policy that was logged a second time.
	// The first entry counts.
	if _, twice := p.entries[v.Digest]; !twice {
		p.entries[v.Digest] = at
	}
	// A policy in the first entry comes into force even if it is the oldest known policy.
	changed = at == 0 || v.Serial > p.inForce().Serial
	if changed {
		p.logged = append(p.logged, v)
	}
	return changed, nil
}

// whyLate returns why a decision under version, made at the time decided, would be late as
// the next entry: a successor of version is already in the log, or version had expired. It
// returns "" if the decision is in time.
func (p *policies) whyLate(version *policy.Version, decided attest.Time) string {
	if _, next := p.findWithSuccessor(version.Digest); next != nil {
		return fmt.Sprintf("policy %d had ended with policy %d at log entry %d", version.Serial, next.Serial, p.entries[next.Digest])
	}
	if decided >= version.Expires {
		return fmt.Sprintf("policy %d had expired at %v", version.Serial, version.Expires)
	}
	return ""
}

package policy

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// To returns the signed policies of an evidence bundle, oldest first: the oldest known policy, the policy
// with the digest target, and each policy between them whose digest is in also. It leaves out as many other
// policies as it can, provided that a verifier who pinned any known policy can still reach target through the
// remaining policies (see [Chain.Add]). It returns nil if target is not known. If a policy was pinned that
// the admins before it did not sign, the result begins with that policy.
//
// To leaves out no policy after the oldest policy in also, so that a verifier who pinned a newer policy can
// get back to it by the digests that the policies name (see [Chain.Precede]). But if that oldest policy is
// more than 64 policies away from target, To leaves out policies between the two as well.
func (c *Chain) To(target attest.Digest, also ...attest.Digest) []*attest.Envelope {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := slices.IndexFunc(c.versions, func(v *Version) bool { return v.Digest == target })
	if last < 0 {
		return nil
	}
	predecessor := make([]int, last+1) // the policy before each one in the shortest chain to it
	first := 0                         // the newest policy so far that the admins before it did not sign: no chain leads to it
	// The terms since the newest policy that cannot be left out.
	runs := []adminRun{c.newAdminRun(0, 0)}
	wanted := func(v *Version) bool { return slices.Contains(also, v.Digest) }
	oldest := slices.IndexFunc(c.versions[:last+1], wanted)
	unbroken := oldest >= 0 && last-oldest <= maxUnbroken
	for i := 1; i <= last; i++ {
		from, found := c.bestPredecessor(runs, c.versions[i])
		if !found {
			first = i
		}
		predecessor[i] = from.best
		own := c.newAdminRun(i, from.steps+1)
		switch current := &runs[len(runs)-1]; {
		case !found || wanted(c.versions[i]) || unbroken && i >= oldest:
			runs = append(runs[:0], own)
		case own.Threshold != current.Threshold || !slices.Equal(own.fingerprints, current.fingerprints):
			runs = append(runs, own)
		case own.steps <= current.steps:
			*current = own
		}
	}
	chain := []*attest.Envelope{c.versions[last].Envelope}
	for i := last; i > first; i = predecessor[i] {
		chain = append(chain, c.versions[predecessor[i]].Envelope)
	}
	slices.Reverse(chain)
	return chain
}

// adminRun is a run of policies with the same admins. A later policy follows from all of them or from none.
type adminRun struct {
	Admins

	fingerprints []attest.Digest // of the admins' keys
	best         int             // the newest of its policies that need the fewest steps
	steps        int             // from the start of the chain to best
}

func (c *Chain) newAdminRun(i, steps int) adminRun {
	t := adminRun{Admins: c.versions[i].Admins, best: i, steps: steps}
	for _, key := range t.Keys {
		t.fingerprints = append(t.fingerprints, key.Fingerprint())
	}
	return t
}

// bestPredecessor returns the term from which the chain to v is shortest. It goes back only as far as
// the admins of each term signed v, because somebody may have pinned any of their policies.
func (c *Chain) bestPredecessor(runs []adminRun, v *Version) (shortest adminRun, found bool) {
	for _, t := range slices.Backward(runs) {
		if !c.signedByAdminsOf(t, v) {
			break
		}
		if !found || t.steps < shortest.steps {
			shortest = t
			found = true
		}
	}
	return shortest, found
}

// policySigner is a policy's digest and a key's fingerprint.
type policySigner struct{ policy, key attest.Digest }

// signedByAdminsOf reports whether the admins of a term signed v. It verifies signatures only if the known
// signers of v are too few, so their cost does not grow with the chain. The caller holds the lock.
func (c *Chain) signedByAdminsOf(t adminRun, v *Version) bool {
	if c.signedBy == nil {
		c.signedBy = map[policySigner]bool{}
	}
	missing := t.Threshold
	for _, key := range t.fingerprints {
		if c.signedBy[policySigner{v.Digest, key}] {
			missing--
		}
	}
	for i, key := range t.fingerprints {
		pair := policySigner{v.Digest, key}
		if _, known := c.signedBy[pair]; known || missing <= 0 {
			continue
		}
		c.signedBy[pair] = len(v.Envelope.SignedBy(t.Keys[i:i+1])) > 0
		if c.signedBy[pair] {
			missing--
		}
	}
	return missing <= 0
}

package policy

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// To returns a short sequence of signed policies, oldest first, that leads to the policy
// with the digest target. Evidence bundles carry this sequence. To returns nil if target
// is not in the chain.
//
// A verifier starts from the policy that it has pinned (trusts from the start), and passes
// the newer policies to [Chain.Add]. Add accepts a gap in the serials if the admins before
// the gap signed the policy after it. So To omits as many policies as it can, provided
// that a verifier who pinned any policy in the range can still reach target. For example,
// if the same admins signed policies 1 to 5, the sequence to policy 5 is 1, 5.
//
// The sequence begins with the oldest known policy. But a policy may lack the signatures
// of its predecessor's admins, which can happen after a new policy was pinned. The sequence
// then begins with the newest such policy up to target.
//
// From its beginning on, the sequence keeps the policies whose digests are in required. If
// the oldest of them is at most 64 policies before target, it keeps every later policy
// too, so that a verifier who pinned a newer policy can walk back with [Chain.Precede].
func (c *Chain) To(target attest.Digest, required ...attest.Digest) []*attest.Envelope {
	c.mu.Lock()
	defer c.mu.Unlock()
	targetIndex := slices.IndexFunc(c.versions, func(v *Version) bool { return v.Digest == target })
	if targetIndex < 0 {
		return nil
	}
	// This is a shortest-path search over the indexes of c.versions. One step leads from a
	// policy to a later policy that its admins have signed.
	predecessor := make([]int, targetIndex+1) // for each policy, the previous policy on the shortest path to it
	startIndex := 0                           // where the result starts: the newest policy so far that no path leads to
	// runs holds the possible predecessors of the next policy, grouped by their admins. It
	// starts at the newest policy that cannot be omitted.
	runs := []adminRun{c.newAdminRun(0, 0)}
	isRequired := func(v *Version) bool { return slices.Contains(required, v.Digest) }
	oldestRequired := slices.IndexFunc(c.versions[:targetIndex+1], isRequired)
	keepAllFromRequired := oldestRequired >= 0 && targetIndex-oldestRequired <= maxUnbroken
	// Compute the shortest path to each policy in turn.
	for i := 1; i <= targetIndex; i++ {
		from, found := c.bestPredecessor(runs, c.versions[i])
		if !found {
			startIndex = i
		}
		predecessor[i] = from.best
		newRun := c.newAdminRun(i, from.steps+1)
		// Make policy i a possible predecessor of the later policies.
		switch current := &runs[len(runs)-1]; {
		case !found || isRequired(c.versions[i]) || keepAllFromRequired && i >= oldestRequired:
			// This policy cannot be omitted, so no later path may start before it.
			runs = append(runs[:0], newRun)
		// The admins changed, so a new run begins.
		case newRun.Threshold != current.Threshold || !slices.Equal(newRun.fingerprints, current.fingerprints):
			runs = append(runs, newRun)
		// The admins are the same, and the path to this policy is no longer than the run's
		// best.
		case newRun.steps <= current.steps:
			*current = newRun
		}
	}
	// Follow the shortest path backward from target.
	chain := []*attest.Envelope{c.versions[targetIndex].Envelope}
	for i := targetIndex; i > startIndex; i = predecessor[i] {
		chain = append(chain, c.versions[predecessor[i]].Envelope)
	}
	slices.Reverse(chain)
	return chain
}

// adminRun is a run of consecutive policies with the same admin keys and threshold. The
// signatures on a later policy satisfy either all of them or none.
type adminRun struct {
	Admins

	fingerprints []attest.Digest // of the admins' keys
	best         int             // index of the run's policy with the shortest path; the newest wins a tie
	steps        int             // length of the path to best
}

// newAdminRun returns a run that consists of the policy at index i, whose shortest path has
// the length steps.
func (c *Chain) newAdminRun(i, steps int) adminRun {
	run := adminRun{Admins: c.versions[i].Admins, best: i, steps: steps}
	for _, key := range run.Keys {
		run.fingerprints = append(run.fingerprints, key.Fingerprint())
	}
	return run
}

// bestPredecessor returns the run through which the path to v is shortest. It searches runs
// from newest to oldest and stops at the first run whose admins did not sign v. Skipping
// that run would strand a verifier who pinned one of its policies. found is false if the
// admins of the newest run did not sign v.
func (c *Chain) bestPredecessor(runs []adminRun, v *Version) (shortest adminRun, found bool) {
	for _, run := range slices.Backward(runs) {
		if !c.signedByAdminsOf(run, v) {
			break
		}
		if !found || run.steps < shortest.steps {
			shortest = run
			found = true
		}
	}
	return shortest, found
}

// policySigner is the key of the cache Chain.signedBy: a policy's digest and an admin key's
// fingerprint.
type policySigner struct{ policy, key attest.Digest }

// signedByAdminsOf reports whether the threshold of run's admins signed v. It caches the
// result for each key, and stops verifying signatures once the threshold is reached. The
// caller must hold c.mu for writing.
func (c *Chain) signedByAdminsOf(run adminRun, v *Version) bool {
	if c.signedBy == nil {
		c.signedBy = map[policySigner]bool{}
	}
	missing := run.Threshold
	for _, key := range run.fingerprints {
		if c.signedBy[policySigner{v.Digest, key}] {
			missing--
		}
	}
	for i, key := range run.fingerprints {
		pair := policySigner{v.Digest, key}
		if _, known := c.signedBy[pair]; known || missing <= 0 {
			continue
		}
		c.signedBy[pair] = len(v.Envelope.SignedBy(run.Keys[i:i+1])) > 0
		if c.signedBy[pair] {
			missing--
		}
	}
	return missing <= 0
}

package translog

import (
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Follower reads a log from its first entry on, and answers queries about it: which
// releases were opened, decided and withdrawn, which file names are taken, what was signed
// by approval, and which policies are in force. It verifies each entry against the policies
// that have been in force so far (see [Follower.InForce]), and summarizes the entry as a
// [Fact]. An entry that breaks a rule is not applied, and its [Fact].Problem gives the
// reason.
//
// Call [Follower.Append] with new entries, then [Follower.Advance] with a checkpoint whose
// signature you have verified. That confirms that the log signed these entries. Do not
// query the follower between the two calls, because the new entries are not yet confirmed.
//
// The pinned policy is the one that the caller trusts from the start. Followers that read
// the same entries reach the same state whichever policy of the chain is pinned, except as
// described at [Fact.MayBePolicy]. Queries may run concurrently with each other, but not
// with a method that changes the follower.
type Follower struct {
	policies  policies
	isTrusted func(leaf attest.Digest) bool // see [Follower.Trust]; may be nil

	tree      Range      // the tree of all entries that were read
	confirmed Checkpoint // the checkpoint of the last successful Advance

	state followerState
}

// NewFollower returns a follower that has read no entries. The newest policy in chain is
// the pinned policy, and any others are its known predecessors. The follower adds the
// policies that it finds in the log to chain. From then on the caller may add only older
// policies, with [policy.Chain.Trace].
func NewFollower(chain *policy.Chain) *Follower {
	f := &Follower{
		policies:  policies{known: chain, entries: map[attest.Digest]int64{}},
		confirmed: Checkpoint{Root: emptyRoot},
		state:     newFollowerState(),
	}
	// The caller may pass no policy at all. The follower then only represents an empty log.
	if chain != nil && len(chain.Since(0)) > 0 {
		f.policies.pinned = chain.Newest()
	}
	return f
}

// Trust makes the follower skip the signature check of a leaf if isTrusted returns true for
// the leaf's hash. This speeds up reading for a party that signed those entries itself.
func (f *Follower) Trust(isTrusted func(leaf attest.Digest) bool) { f.isTrusted = isTrusted }

// Size returns the number of entries that were read.
func (f *Follower) Size() int64 { return f.tree.Size() }

// Root returns the root hash of the entries that were read.
func (f *Follower) Root() tlog.Hash { return f.tree.Root() }

// Confirmed returns the checkpoint of the last successful [Follower.Advance].
func (f *Follower) Confirmed() Checkpoint { return f.confirmed }

// Chain returns the policies that are known so far. Its newest policy is
// [Follower.InForce], unless the log has not reached the pinned policy yet; see
// [Follower.Pending].
func (f *Follower) Chain() *policy.Chain { return f.policies.known }

// Append reads the next entries of the log and returns a fact for each. If an entry fails, the
// follower has read the entries before it, and Append returns their facts with the error. Errors
// can wrap [ErrMissingBody], [ErrOldPolicy], [policy.ErrOtherChain] or [policy.ErrUnreadable].
func (f *Follower) Append(entries []Entry) ([]Fact, error) {
	facts := make([]Fact, 0, len(entries))
	for _, e := range entries {
		fact, err := f.Read(e)
		if err != nil {
			return facts, err
		}
		if err := f.Learn(fact); err != nil {
			return facts, err
		}
		facts = append(facts, fact)
	}
	return facts, nil
}

// Learn applies the fact for the next entry, as returned by [Follower.Read] or loaded from
// storage. It does not verify the entry again. It returns an error if it finds the fact
// inconsistent with the earlier facts, or with the pinned policy ([policy.ErrOtherChain]).
func (f *Follower) Learn(fact Fact) error {
	index := f.Size()
	if err := f.state.learn(&f.policies, index, &fact); err != nil {
		return fmt.Errorf("learning of log entry %d: %w", index, err)
	}
	return f.tree.Append(tlog.Hash(fact.Leaf))
}

// Advance checks that the entries read so far match checkpoint c, and records c as
// confirmed. The caller must have verified c's signature, and c.Size must equal
// [Follower.Size]. If the roots differ, the error wraps [ErrForked], and the caller must
// discard the follower.
func (f *Follower) Advance(c Checkpoint) error {
	if c.Size != f.Size() {
		return fmt.Errorf("checkpoint of size %d for %d entries", c.Size, f.Size())
	}
	if c.Root != f.Root() {
		return fmt.Errorf("%w: checkpoint of size %d is signed over other entries than those served", ErrForked, c.Size)
	}
	f.confirmed = c
	return nil
}

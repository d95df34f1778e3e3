package translog

import (
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Follower reads a log from its first entry on, and answers questions about what it has read:
// which releases were opened, decided and withdrawn, which file names are taken, what was signed
// by approval, and which policies are in force. It verifies each entry by the policy in force
// at its place in the log. An entry that breaks a rule has no effect; its [Fact].Problem says why.
//
// Call [Follower.Append] with new entries, then [Follower.Advance] with a checkpoint, which
// verifies that the log signed these entries. Ask no questions between the two calls.
//
// Followers that read the same entries give the same answers, whichever policy of the chain
// is pinned.
// Several goroutines may ask a follower at the same time, but not while it reads.
type Follower struct {
	policies  policies
	isTrusted func(leaf attest.Digest) bool // see [Follower.Trust]; may be nil

	tree      Range      // the tree of all entries that were read
	confirmed Checkpoint // see [Follower.Confirmed]

	state followerState
}

// NewFollower returns a follower that has read no entries. chain holds the policy that the
// caller trusts, and older ones if they are known. The follower adds the policies that it
// finds in the log. Afterwards add only older ones, with [policy.Chain.Trace].
func NewFollower(chain *policy.Chain) *Follower {
	f := &Follower{
		policies:  policies{known: chain, entries: map[attest.Digest]int64{}},
		confirmed: Checkpoint{Root: emptyRoot},
		state:     newFollowerState(),
	}
	// A caller may pass no policy at all. The follower then stands for an empty log.
	if chain != nil && len(chain.Since(0)) > 0 {
		f.policies.pinned = chain.Newest()
	}
	return f
}

// Trust makes reading faster for a party that signed entries itself: the follower does not
// verify the signatures of leaves for whose hash known returns true.
func (f *Follower) Trust(known func(leaf attest.Digest) bool) { f.isTrusted = known }

// Size returns the number of entries that were read.
func (f *Follower) Size() int64 { return f.tree.Size() }

// Root returns the root hash of the entries that were read.
func (f *Follower) Root() tlog.Hash { return f.tree.Root() }

// Confirmed returns the checkpoint of the last successful [Follower.Advance].
func (f *Follower) Confirmed() Checkpoint { return f.confirmed }

// Chain returns the policies that are known so far. The newest is [Follower.InForce], unless
// [Follower.Pending] says that the pinned one is still to come.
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

// Learn does the same as [Follower.Append] for one entry, but from a stored fact instead of
// the entry. It verifies no signatures. It is an error if the fact does not fit those before
// it, or the pinned policy ([policy.ErrOtherChain]).
func (f *Follower) Learn(fact Fact) error {
	index := f.Size()
	if err := f.state.learn(&f.policies, index, &fact); err != nil {
		return fmt.Errorf("learning of log entry %d: %w", index, err)
	}
	return f.tree.Append(tlog.Hash(fact.Leaf))
}

// Advance compares the entries that were read with a checkpoint, which the caller has
// verified. Its size must be [Follower.Size]. If the roots differ, the error wraps
// [ErrForked]; discard the follower then.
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

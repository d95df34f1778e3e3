package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// ErrOtherChain says that two policies that are both trusted cannot be in one chain: they
// belong to different installations, or the admins signed two successors of one policy.
var ErrOtherChain = errors.New("policies of different chains")

// ChainOf returns a chain of versions that were taken from another one, oldest first. It
// checks nothing, and there must be at least one. Adding to either chain leaves the other as it is.
func ChainOf(versions ...*Version) *Chain { return &Chain{versions: slices.Clone(versions)} }

// Adopt inserts, at the place of its serial, a policy that the caller has accepted before,
// perhaps with another one pinned. Do not use it for policies from others: an older policy is
// only compared with its neighbours, and a newer one need only name the newest as its
// predecessor, or be signed by its admins. If it does not fit, the error wraps [ErrOtherChain].
// It returns the policy, even if it was known.
func (c *Chain) Adopt(e *attest.Envelope) (*Version, error) {
	v, err := readVersion(e)
	if err != nil {
		return nil, fmt.Errorf("reading policy: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	at, taken := slices.BinarySearchFunc(c.versions, v.Serial, func(old *Version, serial uint64) int { return cmp.Compare(old.Serial, serial) })
	if taken {
		old := c.versions[at]
		if old.Digest != v.Digest {
			return nil, fmt.Errorf("%w: policy %d is %s in one and %s in the other", ErrOtherChain, v.Serial, old.Digest.Short(), v.Digest.Short())
		}
		return old, nil
	}
	versions := slices.Insert(slices.Clone(c.versions), at, v)
	isNewest := at == len(c.versions)
	// The loop compares v with the policy before it and with the policy after it, where they exist.
	for i := max(at, 1); i < min(at+2, len(versions)); i++ {
		before, next := versions[i-1], versions[i]
		namesAnother := next.Serial == before.Serial+1 && next.Previous != before.Digest
		if namesAnother || isNewest && !next.Succeeds(before) {
			return nil, fmt.Errorf("%w: policy %d (%s) does not follow from policy %d (%s)",
				ErrOtherChain, next.Serial, next.Digest.Short(), before.Serial, before.Digest.Short())
		}
	}
	c.versions = versions
	return v, nil
}

// Succeeds reports whether v names an earlier policy as its predecessor, or is signed by its
// admins. That shows that two policies which are both trusted belong to one installation.
func (v *Version) Succeeds(earlier *Version) bool {
	return v.Serial > earlier.Serial && (v.Previous == earlier.Digest || earlier.Admins.checkSigned(v.Envelope) == nil)
}

// Trace adds the missing predecessors of the chain's policies, as far as find returns them. find need not be
// trusted, since a digest names each predecessor; it returns nil for a policy that it does not have. Trace
// returns the error from find, or an error that wraps [ErrOtherChain] or [ErrUnreadable].
func (c *Chain) Trace(find func(attest.Digest) (*attest.Envelope, error)) error {
	for _, v := range slices.Backward(c.Since(0)) {
		for !v.Previous.IsZero() {
			if _, known := c.ByDigest(v.Previous); known {
				break
			}
			e, err := find(v.Previous)
			if err != nil {
				return err
			}
			if e == nil {
				break
			}
			if err := ChainOf(v).Precede(e); err != nil {
				return err
			}
			v, err = c.Adopt(e)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Among returns a function for [Chain.Trace] that searches a list of policies.
func Among(policies []*attest.Envelope) func(attest.Digest) (*attest.Envelope, error) {
	byDigest := make(map[attest.Digest]*attest.Envelope, len(policies))
	for _, e := range policies {
		if e != nil {
			byDigest[e.Digest()] = e
		}
	}
	return func(d attest.Digest) (*attest.Envelope, error) { return byDigest[d], nil }
}

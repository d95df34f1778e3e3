package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// ErrOtherChain indicates that two policies cannot belong to the same [Chain], the sequence
// of an installation's policies, ordered by serial number. For example, they come from
// different installations, or the admins signed two successors of one policy.
var ErrOtherChain = errors.New("policies of different chains")

// ChainOf returns a new chain that consists of versions. The caller must pass at least one
// version, oldest first, taken from an existing chain; ChainOf verifies nothing. Adding a
// policy to either chain does not affect the other.
func ChainOf(versions ...*Version) *Chain { return &Chain{versions: slices.Clone(versions)} }

// Adopt inserts the policy in e into the chain, ordered by serial, and returns its version.
// If the chain already contains the policy, Adopt returns the existing version.
//
// The caller must already trust the policy, for example because it accepted it earlier in a
// chain with another root of trust. Do not pass untrusted policies, because the checks are
// weaker than those of [Chain.Add]:
//
//   - Between policies with consecutive serials, the later must name the digest of the
//     earlier.
//   - A policy that becomes the newest must name the previously newest policy as its
//     predecessor, or be signed by the threshold of that policy's admins.
//
// If the policy fails these checks, or the chain has a different policy with the same
// serial, the error wraps [ErrOtherChain].
func (c *Chain) Adopt(e *attest.Envelope) (*Version, error) {
	v, err := readVersion(e)
	if err != nil {
		return nil, fmt.Errorf("reading policy: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	at, found := slices.BinarySearchFunc(c.versions, v.Serial, func(old *Version, serial uint64) int { return cmp.Compare(old.Serial, serial) })
	if found {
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

// Succeeds reports whether v has a higher serial than earlier, and either names earlier as
// its predecessor or is signed by the threshold of earlier's admins. For two trusted
// policies, this shows that they belong to the same installation.
func (v *Version) Succeeds(earlier *Version) bool {
	return v.Serial > earlier.Serial && (v.Previous == earlier.Digest || earlier.Admins.checkSigned(v.Envelope) == nil)
}

// Trace adds the missing predecessors of the chain's policies, looking each up by its
// digest with find. find returns nil for a policy that it does not have. It need not be
// trusted, because each result is checked against the digest that its successor names.
//
// Trace stops at the first error, which comes from find, [Chain.Precede] or [Chain.Adopt].
// In particular, it may wrap [ErrOtherChain] or [ErrUnreadable].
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
			// Adopt trusts its argument, so first verify on a temporary chain that e is the
			// predecessor that v names.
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

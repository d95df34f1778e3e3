package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/reprosign/reprosign/attest"
)

// Errors of a chain that its callers act on.
var (
	// ErrTwoPolicies indicates that the admins signed two different policies with the same
	// serial. The two envelopes are the proof. The caller must sign nothing until the
	// admins have resolved the conflict.
	ErrTwoPolicies = errors.New("two policies with one serial")
	// ErrNotSigned indicates that a policy lacks the required number of admin signatures.
	ErrNotSigned = errors.New("too few admins signed the policy")
	// ErrStale indicates that a policy is not in the chain, and is older than a policy that
	// is.
	ErrStale = errors.New("policy is older than what is known")
	// ErrBroken indicates that a policy does not name its predecessor in the chain, or that
	// the policy passed to [Chain.Precede] is not the predecessor of the oldest.
	ErrBroken = errors.New("policy does not follow the one before")
)

// Version is a signed policy. Openings and decisions refer to it by Digest, and Envelope
// holds the signed bytes.
type Version struct {
	Policy

	Digest   attest.Digest
	Envelope *attest.Envelope
}

// Chain is the sequence of policies that are linked to a pinned policy, oldest first. The
// pinned policy is the one that the caller trusts from the start (see [Pin]). Policies are
// never removed. The methods are safe for concurrent use, but callers must not modify the
// versions that they return.
type Chain struct {
	mu       sync.RWMutex
	versions []*Version
	signedBy map[policySigner]bool // caches the signatures that [Chain.To] has verified
}

// Pin starts a chain with a policy that the caller trusts, such as a policy from the
// admins' trust file. The policy must be signed by the threshold of its own admins.
func Pin(e *attest.Envelope) (*Chain, error) {
	v, err := readVersion(e)
	if err != nil {
		return nil, fmt.Errorf("pinning policy: %w", err)
	}
	if err := v.Admins.checkSigned(e); err != nil {
		return nil, fmt.Errorf("pinning policy %d: %w", v.Serial, err)
	}
	c := &Chain{versions: []*Version{v}}
	return c, nil
}

// Add appends a newer policy to the chain. The policy must be signed both by the threshold
// of the newest policy's admins and by the threshold of its own admins. Its serial must be
// higher than the newest. Serials may be skipped, but a policy with the very next serial
// must name the newest policy's digest. Adding a policy that is already in the chain does
// nothing and returns nil.
//
// For a properly signed policy, the error wraps [ErrTwoPolicies] if a different known
// policy has its serial, or else [ErrStale] if its serial is lower than the newest. If this
// program cannot parse the policy, the error wraps [ErrUnreadable] only if the newest
// policy's admins signed it.
func (c *Chain) Add(e *attest.Envelope) error {
	v, err := readVersion(e)
	if err != nil {
		return fmt.Errorf("adding policy: %w", c.explainUnreadable(e, err))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(c.versions, func(old *Version) bool { return old.Digest == v.Digest }) {
		return nil
	}
	if err := c.checkFollows(v); err != nil {
		return fmt.Errorf("adding policy %d: %w", v.Serial, err)
	}
	c.versions = append(c.versions, v)
	return nil
}

// checkFollows returns an error unless v can be appended to the chain. v must not be in
// the chain already. The caller must hold c.mu.
//
// It verifies v's signatures before it looks for a policy with the same serial, so that
// only admins can cause [ErrTwoPolicies].
func (c *Chain) checkFollows(v *Version) error {
	pinned := c.versions[0]
	newest := c.versions[len(c.versions)-1]
	if v.Serial < pinned.Serial {
		return fmt.Errorf("%w: policy %d is pinned", ErrStale, pinned.Serial)
	}
	// Find the policy whose admins must have signed v: the newest with a lower serial than
	// v. If v has the serial of the oldest policy, that policy's admins count.
	before := pinned
	for _, old := range c.versions {
		if old.Serial < v.Serial {
			before = old
		}
	}
	if err := before.Admins.checkSigned(v.Envelope); err != nil {
		return fmt.Errorf("admins of policy %d: %w", before.Serial, err)
	}
	if err := v.Admins.checkSigned(v.Envelope); err != nil {
		return fmt.Errorf("its own admins: %w", err)
	}
	for _, old := range c.versions {
		if old.Serial == v.Serial {
			return fmt.Errorf("%w: %s is known, %s is new; stop and ask the admins who signed both",
				ErrTwoPolicies, old.Digest.Short(), v.Digest.Short())
		}
	}
	if v.Serial < newest.Serial {
		return fmt.Errorf("%w: policy %d is in force", ErrStale, newest.Serial)
	}
	if v.Serial == newest.Serial+1 && v.Previous != newest.Digest {
		return fmt.Errorf("%w: it names %s as policy %d, but that is %s",
			ErrBroken, v.Previous.Short(), newest.Serial, newest.Digest.Short())
	}
	return nil
}

// explainUnreadable returns the error for an envelope that failed to parse with the error
// cause. An [*UnreadableError] halts the caller, so it is returned only if the newest
// policy's admins signed the envelope and its serial is not lower than the newest. This
// keeps anyone else from halting the caller. The caller must not hold c.mu.
func (c *Chain) explainUnreadable(e *attest.Envelope, cause error) error {
	if e == nil || e.PayloadType != attest.PolicyType || e.Check() != nil {
		return cause
	}
	h, err := ReadHead(e.Payload)
	if err != nil {
		return cause
	}
	newest := c.Newest()
	if h.Serial < newest.Serial {
		return fmt.Errorf("policy %d: %w: policy %d is in force", h.Serial, ErrStale, newest.Serial)
	}
	if err := newest.Admins.checkSigned(e); err != nil {
		return fmt.Errorf("policy %d, which cannot be read (%w): admins of policy %d: %w", h.Serial, attest.ErrMalformed, newest.Serial, err)
	}
	return &UnreadableError{h, e, whyUnreadable(e.Payload, h, cause)}
}

// Clone returns a copy of the chain. Adding a policy to either chain does not affect the
// other.
func (c *Chain) Clone() *Chain {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return &Chain{versions: slices.Clone(c.versions)}
}

// Newest returns the policy in force.
func (c *Chain) Newest() *Version {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.versions[len(c.versions)-1]
}

// ByDigest returns the policy with digest d, or false if it is not in the chain.
func (c *Chain) ByDigest(d attest.Digest) (*Version, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, v := range c.versions {
		if v.Digest == d {
			return v, true
		}
	}
	return nil, false
}

// Since returns the policies with a serial above serial, oldest first.
func (c *Chain) Since(serial uint64) []*Version {
	c.mu.RLock()
	defer c.mu.RUnlock()
	var out []*Version
	for _, v := range c.versions {
		if v.Serial > serial {
			out = append(out, v)
		}
	}
	return out
}

// readVersion parses the policy in an envelope. It verifies no signature.
func readVersion(e *attest.Envelope) (*Version, error) {
	if e == nil || e.PayloadType != attest.PolicyType {
		return nil, malformed("the envelope does not contain a policy")
	}
	// An envelope from a bundle has not been checked against the limits, such as the number of signatures.
	if err := e.Check(); err != nil {
		return nil, err
	}
	p, err := Parse(e.Payload)
	if err != nil {
		return nil, err
	}
	return &Version{Policy: p, Digest: e.Digest(), Envelope: e}, nil
}

// checkSigned refuses an envelope that too few of the admins have signed. An admin who signed
// twice counts once.
func (a Admins) checkSigned(e *attest.Envelope) error {
	n := len(e.SignedBy(a.Keys))
	if n < a.Threshold {
		return fmt.Errorf("%w: %d of the %d needed", ErrNotSigned, n, a.Threshold)
	}
	return nil
}

// Check returns an error if [Chain.Add] would reject the policy in e. It does not change
// the chain.
func (c *Chain) Check(e *attest.Envelope) error {
	v, err := readVersion(e)
	if err != nil {
		return fmt.Errorf("checking policy: %w", c.explainUnreadable(e, err))
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	if slices.ContainsFunc(c.versions, func(old *Version) bool { return old.Digest == v.Digest }) {
		return nil
	}
	if err := c.checkFollows(v); err != nil {
		return fmt.Errorf("checking policy %d: %w", v.Serial, err)
	}
	return nil
}

// Oldest returns the first policy of the chain: the policy that was passed to [Pin], or the
// oldest that [Chain.Precede] put before it.
func (c *Chain) Oldest() *Version {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.versions[0]
}

// Precede prepends the policy in e to the chain. Readers of the log use it because they
// need the keys of policies older than the one passed to [Pin] to verify old entries.
//
// The chain's oldest policy must name e as its predecessor. That digest authenticates e, so
// Precede does not verify its signatures. If the digest matches but this program cannot
// read more than the policy's [Head], the error wraps [ErrUnreadable].
func (c *Chain) Precede(e *attest.Envelope) error {
	v, err := readVersion(e)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		if e != nil && e.Digest() == c.versions[0].Previous {
			h, headErr := ReadHead(e.Payload)
			if headErr == nil {
				err = &UnreadableError{h, e, whyUnreadable(e.Payload, h, err)}
			}
		}
		return fmt.Errorf("preceding policy: %w", err)
	}
	oldest := c.versions[0]
	if v.Digest != oldest.Previous || v.Serial >= oldest.Serial {
		return fmt.Errorf("preceding policy: %w: policy %d names %s as the one before it, this is %s",
			ErrBroken, oldest.Serial, oldest.Previous.Short(), v.Digest.Short())
	}
	c.versions = append([]*Version{v}, c.versions...)
	return nil
}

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

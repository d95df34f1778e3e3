package policy

import (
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

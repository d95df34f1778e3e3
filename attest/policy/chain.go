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
	// ErrTwoPolicies says that the admins signed two policies with one serial.
	// Both envelopes prove it. Sign nothing until the admins have resolved it.
	ErrTwoPolicies = errors.New("two policies with one serial")
	// ErrNotSigned says that too few of the admins who had to sign a policy did.
	ErrNotSigned = errors.New("too few admins signed the policy")
	// ErrStale says that a policy is unknown, and older than one that is known.
	ErrStale = errors.New("policy is older than what is known")
	// ErrBroken says that a policy does not follow the one before it: another
	// one was signed in between, or its previous digest is mistaken.
	ErrBroken = errors.New("policy does not follow the one before")
)

// Version is a policy that its admins signed, with the digest that openings
// and decisions name it by and the bytes that were signed.
type Version struct {
	Policy

	Digest   attest.Digest
	Envelope *attest.Envelope
}

// Chain is the policies that follow from a pinned one, oldest first. It only
// grows. Its methods may be called concurrently; its versions must not be changed.
type Chain struct {
	mu       sync.RWMutex
	versions []*Version
	signedBy map[policySigner]bool // caches the signatures that [Chain.To] has verified
}

// Pin starts a chain with a policy that the caller trusts, such as one in a trust file
// from the admins. Its own admins' threshold must have signed it.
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

// Add appends a newer policy. The thresholds of the newest policy's admins and
// of its own must both have signed it. Its serial must be higher; serials may
// be skipped, but the very next one must name the newest policy's digest. A
// known policy is not added twice, and that is no error.
//
// The error wraps [ErrTwoPolicies] if the right admins signed another policy under a known
// serial, and [ErrStale] for an unknown policy with a lower serial. If this program cannot
// read the policy, the error wraps [ErrUnreadable] only if the newest policy's admins signed it.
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

// checkFollows refuses v unless it can be appended to the chain. It compares v with the newest
// policy that has a lower serial. It checks the signatures before it looks for a policy with the
// same serial, so that only admins can cause [ErrTwoPolicies].
func (c *Chain) checkFollows(v *Version) error {
	pinned := c.versions[0]
	newest := c.versions[len(c.versions)-1]
	if v.Serial < pinned.Serial {
		return fmt.Errorf("%w: policy %d is pinned", ErrStale, pinned.Serial)
	}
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

// explainUnreadable returns the error for an envelope that could not be read because of cause. It is
// an [*UnreadableError], which halts the caller, only if the newest policy's admins signed the
// envelope and its serial is not lower than the newest. So nobody else can halt the caller.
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

// Clone returns a chain with the same policies, which grows on its own.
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

// ByDigest returns the policy that an opening names.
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

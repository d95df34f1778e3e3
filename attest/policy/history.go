package policy

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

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

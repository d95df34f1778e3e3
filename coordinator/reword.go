package coordinator

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// reword tells of statements that came after the votes of their release were closed.
func (c *Coordinator) reword(ctx context.Context) error {
	for {
		n, err := c.store.Reword(ctx, evaluateBatch, func(k Case, at attest.Time) Transition {
			version, known := c.trust.ByDigest(k.Opening.Policy)
			if !known {
				version, known = c.former[k.Opening.Policy]
			}
			if !known {
				return Transition{} // changes nothing
			}
			return Judge(version, k, at)
		})
		if err != nil || n < evaluateBatch {
			return err
		}
	}
}

// loadFormer reads the policies from before the pinned one. Nothing is opened or
// decided under them; releases of that time are told by them.
func (c *Coordinator) loadFormer(ctx context.Context) error {
	stored, err := c.store.Policies(ctx, 0)
	if err != nil {
		return err
	}
	former := map[attest.Digest]*policy.Version{}
	for _, e := range stored {
		if _, known := c.trust.ByDigest(e.Digest()); known {
			break // the others follow from it
		}
		chain, err := policy.Pin(e)
		if err != nil {
			c.log.WarnContext(ctx, "reading a stored policy failed, the explanations of its releases are not updated", slog.Any("policy", e.Digest()), slog.Any("reason", err))
			continue
		}
		former[e.Digest()] = chain.Newest()
	}
	c.former = former
	return nil
}

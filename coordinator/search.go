package coordinator

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/search"
)

// Search implements [bus.SearchAPI].
func (c api) Search(ctx context.Context, text string) (bus.Found, *bus.Error) {
	index, ok := c.reader.(search.Index)
	if !ok {
		return bus.Found{}, bus.Errorf(bus.KindInvalid, "this coordinator cannot search")
	}
	q, err := search.Parse(text)
	if err != nil {
		return bus.Found{}, bus.Errorf(bus.KindInvalid, "%v", err)
	}
	found, err := q.Run(ctx, index, c.storedPolicy)
	return found, answer(err)
}

// storedPolicy returns a policy that a release names. It may be older than the pinned one, or
// stored by another coordinator a moment ago.
func (c *Coordinator) storedPolicy(ctx context.Context, digest attest.Digest) (*policy.Policy, error) {
	if v, ok := c.trust.ByDigest(digest); ok {
		return &v.Policy, nil
	}
	stored, err := c.store.Policies(ctx, 0)
	if err != nil {
		return nil, err
	}
	for _, e := range stored {
		if e.Digest() == digest {
			p, err := policy.Parse(e.Payload)
			return &p, err
		}
	}
	return nil, fmt.Errorf("policy %s is not stored", digest.Short())
}

package coordinator

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
)

// Search implements [bus.SearchAPI]. It returns the queued requests that match text, then
// the matches among releases, and then the requests that ended without a release.
func (c api) Search(ctx context.Context, text string) (bus.Found, *bus.Error) {
	q, err := search.Parse(text)
	if err != nil {
		return bus.Found{}, bus.Errorf(bus.KindInvalid, "%v", err)
	}
	// Search the queue first, so that a request that is opened between the two searches is
	// not missed.
	waiting, err := c.searchQueued(ctx, q)
	if err != nil {
		return bus.Found{}, toBusError(err)
	}
	found, err := q.Run(ctx, c.reader, c.storedPolicy)
	if err != nil {
		return bus.Found{}, toBusError(err)
	}
	// Requests that ended without a release come last, so that a client that takes the
	// first match prefers a release.
	ended, err := c.searchEnded(ctx, q)
	found.Matches = slices.Concat(waiting, found.Matches, ended)
	return found, toBusError(err)
}

// storedPolicy returns the policy with the given digest. If c.trust lacks it, it looks in
// the store, because the policy may be older than those in the chain, or another
// coordinator may have just stored it.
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

// items serves [bus.Conn.Items], which lists things that were or may be signed, such as
// releases, approvals and indexes. q selects them in one of three ways: as the files that
// certain indexes or exemptions brought into a repository, by a search text, or by the keys
// that were involved.
//
// It queries the store, because the public reader cannot see approvals and indexes that are
// not decided yet.
func (c *Coordinator) items(ctx context.Context, q bus.ItemsRequest) (*bus.Items, error) {
	if q.BroughtBy != nil {
		return c.filesBroughtIn(ctx, *q.BroughtBy, q.After)
	}
	if q.Keys == nil {
		query, err := search.Parse(q.Named)
		if err != nil {
			return nil, bus.Errorf(bus.KindInvalid, "%v", err)
		}
		return query.Items(ctx, c.store)
	}
	if !slices.Contains(bus.ItemKinds(), q.Kind) || len(q.Keys.Parties) > search.MaxKeys {
		return nil, bus.Errorf(bus.KindInvalid, "expected one of the kinds %v, and at most %d keys", bus.ItemKinds(), search.MaxKeys)
	}
	by := search.ByKeys{Fingerprints: q.Keys.Fingerprints, Commits: q.Keys.Commits, Newest: &c.trust.Newest().Policy}
	for _, text := range q.Keys.Parties {
		key, err := attest.ParseVerifierKey(text)
		if err != nil {
			return nil, bus.Errorf(bus.KindInvalid, "%v", err)
		}
		by.Parties = append(by.Parties, key)
	}
	cache := map[attest.Digest]*policy.Policy{}
	by.Policies = func(ctx context.Context, digest attest.Digest) (_ *policy.Policy, err error) {
		if cache[digest] == nil {
			cache[digest], err = c.storedPolicy(ctx, digest)
		}
		return cache[digest], err
	}
	page, err := by.Page(ctx, c.store, q.Kind, q.After)
	if err != nil || q.Kind != bus.ItemRelease {
		return page, err
	}
	return page, c.markStolen(ctx, page.List)
}

// markStolen sets the state [bus.StateStolen] on those of releases that the reader shows in that
// state: finished releases that relied on a stolen key, and are neither withdrawn nor
// confirmed by other releases of their suite. The store's items lack that state, because
// only the reader computes it.
func (c *Coordinator) markStolen(ctx context.Context, releases []bus.Item) error {
	if len(releases) == 0 {
		return nil
	}
	ids := make([]attest.Digest, len(releases))
	for i, r := range releases {
		ids[i] = r.ID
	}
	views, err := c.reader.ReleasesOf(ctx, ids)
	for _, v := range views {
		if v.State == bus.StateStolen {
			releases[slices.Index(ids, v.Release)].State = string(bus.StateStolen)
		}
	}
	return err
}

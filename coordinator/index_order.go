package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// indexOrderStore keeps two publishers from continuing the same version of an index.
type indexOrderStore interface {
	// LastSignedIndex returns the request of the last signed version, or zero.
	LastSignedIndex(ctx context.Context, suite, index string) (attest.Digest, error)
	// ContinueIndex is [IndexStore.RequestIndex], unless another request waits or another one than
	// last was signed last. It then stores nothing, and returns that request as ahead.
	ContinueIndex(ctx context.Context, n NewIndex, last attest.Digest) (missing []attest.Digest, ahead attest.Digest, err error)
}

// LastIndex answers with the last signed version of an index, or with nil.
func (c api) LastIndex(ctx context.Context, name bus.IndexName) (*bus.IndexStatus, *bus.Error) {
	if attest.CheckName(name.Suite) != nil || attest.CheckName(name.Index) != nil {
		return nil, bus.Errorf(bus.KindInvalid, "no index can have this suite and name")
	}
	request, err := c.store.LastSignedIndex(ctx, name.Suite, name.Index)
	if err != nil || request.IsZero() {
		return nil, toBusError(err)
	}
	return c.IndexStatus(ctx, request, 0)
}

// requestIndex stores a request. With a base, it does so only if no other request is ahead.
func (c *Coordinator) requestIndex(ctx context.Context, n NewIndex, base *bus.IndexBase) (missing []attest.Digest, ahead attest.Digest, err error) {
	if base == nil {
		missing, err = c.store.RequestIndex(ctx, n)
		return missing, ahead, err
	}
	return c.store.ContinueIndex(ctx, n, base.Request)
}

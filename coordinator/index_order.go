package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// LastIndex returns the status of the last signed version of an index, or nil if none is
// signed.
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

// requestIndex stores n. If base is not nil, n must directly follow the request that base
// names; see [Store.ContinueIndex].
func (c *Coordinator) requestIndex(ctx context.Context, n NewIndex, base *bus.IndexBase) (missing []attest.Digest, ahead attest.Digest, err error) {
	if base == nil {
		missing, err = c.store.RequestIndex(ctx, n)
		return missing, ahead, err
	}
	return c.store.ContinueIndex(ctx, n, base.Request)
}

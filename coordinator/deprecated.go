package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/internal/bus"
)

// Submit answers any request on api.v1.submit.<publisher>.
//
// Deprecated: use [Coordinator.API].
func (c *Coordinator) Submit(ctx context.Context, publisher string, q bus.SubmitRequest) bus.SubmitReply {
	return q.Dispatch(ctx, c.API(), publisher)
}

// Status answers any request on api.v1.status.
//
// Deprecated: use [Coordinator.API].
func (c *Coordinator) Status(ctx context.Context, q bus.StatusRequest) bus.StatusReply {
	return q.Dispatch(ctx, c.API())
}

// Withdraw answers any request on api.v1.withdraw.
//
// Deprecated: use [Coordinator.API].
func (c *Coordinator) Withdraw(ctx context.Context, q bus.WithdrawRequest) bus.WithdrawReply {
	return q.Dispatch(ctx, c.API())
}

// Explain answers any request on api.v1.explain.<rebuilder>.
//
// Deprecated: use [Coordinator.API].
func (c *Coordinator) Explain(ctx context.Context, rebuilder string, q bus.ExplainRequest) bus.ExplainReply {
	return q.Dispatch(ctx, c.API(), rebuilder)
}

// ReadLog answers any request on log.v1.read.
//
// Deprecated: use [Coordinator.API].
func (c *Coordinator) ReadLog(ctx context.Context, q bus.LogRequest) bus.LogReply {
	return q.Dispatch(ctx, c.API())
}

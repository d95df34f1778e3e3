package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/internal/bus"
)

// withTask adds the release's task to reply, if wanted is true. The task is the publisher's
// request and the opening, the coordinator's statement that starts the release. Both are
// logged, so every client may have them. For a request without a release, it adds only the
// request.
func (c *Coordinator) withTask(ctx context.Context, reply bus.StatusReply, wanted bool) bus.StatusReply {
	if !wanted || reply.Release == nil {
		return reply
	}
	// A request without a release is shown with its own digest as the release ID.
	if reply.Release.Release == reply.Release.Request {
		s, err := c.store.Request(ctx, reply.Release.Request)
		if err != nil {
			return bus.StatusReply{Error: toBusError(err)}
		}
		reply.Task = &bus.Task{Request: s.Envelope}
		return reply
	}
	release, err := c.store.Release(ctx, reply.Release.Release)
	if err != nil {
		return bus.StatusReply{Error: toBusError(err)}
	}
	reply.Task = &bus.Task{Opening: release.Opening, Request: release.Body}
	return reply
}

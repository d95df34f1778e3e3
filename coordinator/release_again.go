package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// ClaimStore is the part of the store that reads claims, which the coordinator alone has.
type ClaimStore interface {
	// EarlierClaim returns the claim that opens the salted digest in a request, if
	// the same publisher brought it with an earlier request for the same release;
	// else ErrNotFound.
	EarlierClaim(ctx context.Context, r attest.Request) (*attest.Claim, error)
	// Contradicting returns the newest release whose embargo is over, whose claim names a file, and in which
	// rebuilders built only other files; else ErrNotFound.
	Contradicting(ctx context.Context, file attest.Digest) (attest.Digest, error)
}

// withTask adds to an answer what its release was opened with. Both envelopes are
// in the public log, so whoever may ask may have them. A queued request has no opening yet.
func (c *Coordinator) withTask(ctx context.Context, reply bus.StatusReply, wanted bool) bus.StatusReply {
	if !wanted || reply.Release == nil {
		return reply
	}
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

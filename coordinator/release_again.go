package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// ClaimStore is the part of the store that reads the publishers' claims. A request contains
// only a salted digest of its claim; the store has the claim itself.
type ClaimStore interface {
	// EarlierClaim returns the claim that matches the salted digest in r, if r's publisher
	// has submitted it with a request for the same suite, source, version and architecture.
	// Otherwise it returns [ErrNotFound].
	EarlierClaim(ctx context.Context, r attest.Request) (*attest.Claim, error)
	// Contradicting returns the ID of the newest release that claims file, but in which the
	// rebuilders built only other files. It ignores releases under embargo, and returns
	// [ErrNotFound] if there is none.
	Contradicting(ctx context.Context, file attest.Digest) (attest.Digest, error)
}

// withTask adds the release's opening and request to reply, if wanted is true. Both
// envelopes are in the public log, so every client may have them. A queued request has no
// opening yet.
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

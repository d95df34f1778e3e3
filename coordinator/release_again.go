package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// ClaimStore is the part of the store that reads claims. A claim lists the files that the
// publisher has built itself. A request contains only a salted digest of its claim, so that
// rebuilders cannot copy it; the store has the claim itself.
type ClaimStore interface {
	// EarlierClaim returns the claim that matches the salted digest in r, if r's publisher
	// has submitted it with a request for the same suite, source, version and architecture.
	// Otherwise it returns [ErrNotFound].
	EarlierClaim(ctx context.Context, r attest.Request) (*attest.Claim, error)
	// Contradicting returns the ID of the newest release whose claim lists file, but in
	// which no rebuilder built it. It searches only releases that have a diagnosis of their
	// differing builds and whose digests are no longer secret. It returns [ErrNotFound] if
	// there is none.
	Contradicting(ctx context.Context, file attest.Digest) (attest.Digest, error)
}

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

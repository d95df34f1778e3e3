package coordinator

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// FileDecisions implements [bus.ListedAPI].
func (c api) FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileDecision, *bus.Error) {
	decisions, err := c.store.FileDecisions(ctx, suites, files)
	return decisions, toBusError(err)
}

// ChangedFiles implements [bus.ListedAPI].
func (c api) ChangedFiles(ctx context.Context, suites []string, since int64) (bus.Changes, *bus.Error) {
	changes, err := c.store.ChangedFiles(ctx, suites, since)
	return changes, toBusError(err)
}

// Notices implements [bus.ListedAPI].
func (c api) Notices(ctx context.Context, suites []string, after int64) ([]bus.Notice, *bus.Error) {
	notices, err := c.store.Notices(ctx, suites, after)
	return notices[:countFitting(notices, noticeSize, bus.MaxMessage/2)], toBusError(err)
}

// noticeSize estimates the size of n in a message, in bytes.
func noticeSize(n bus.Notice) (size int) {
	for _, e := range slices.Concat(n.Decisions, []*attest.Envelope{n.Approval, n.Withdrawal, n.Opening}) {
		if e != nil {
			size += envelopeSize(e)
		}
	}
	return size
}

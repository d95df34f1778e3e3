package coordinator

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// listedStore is the part of a [Store] that backs [bus.ListedAPI]. A publisher uses these
// queries to collect the evidence for the files that its repository lists.
type listedStore interface {
	// FileDecisions returns the published decisions in suites to sign files, up to
	// [bus.MaxDecisions] for each file. It leaves out a decision if the file was withdrawn
	// from that release.
	FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileDecision, error)
	// ChangedFiles returns the files whose decisions or withdrawals have changed since the
	// log had the size since. It sets All instead if there are too many, or if since is out
	// of range.
	ChangedFiles(ctx context.Context, suites []string, since int64) (bus.Changes, error)
	// Notices returns a page of notices, starting after the position after. A notice is a
	// withdrawal of files, the admins' lifting of a withdrawal, or their exemption of
	// packages from the rules of indexes. Some notices apply to all suites, and the others
	// are selected by suites.
	Notices(ctx context.Context, suites []string, after int64) ([]bus.Notice, error)
}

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

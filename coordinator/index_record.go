package coordinator

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexrecord"
)

// recordStore is the part of a [Store] that keeps the record of each index: the history of
// the files that its signed versions have listed. The admins choose a rollback from this
// record.
type recordStore interface {
	// UnrecordedIndex returns the decision about the last signed version of an index. It
	// returns nil if no version is signed, or if that version is already recorded.
	UnrecordedIndex(ctx context.Context, name bus.IndexName) (*attest.Envelope, error)
	// RecordIndex adds the signed index of decision to the record, unless it or a later
	// version is already recorded. listed is its content. The record holds an
	// [indexrecord.Span] for each period during which the index listed a file, and starts
	// over if it has missed a signed version. keep is the number of versions of a package
	// that the index is configured to list. It is stored with the spans of the files that
	// this version no longer lists.
	//
	// It returns [ErrTooLate] if a later version has been signed but not recorded.
	RecordIndex(ctx context.Context, decision attest.Digest, listed []*indexrecord.Span, keep int) error
	// ReleaseIndexFiles drops the signed request's references to all files except needed,
	// so that DropFiles can delete them.
	ReleaseIndexFiles(ctx context.Context, request attest.Digest, needed []bus.RepositoryFile) error
	// IndexRecord returns a page of the record.
	IndexRecord(ctx context.Context, q bus.RecordRequest) (bus.RecordPage, error)
}

// IndexRecord implements [bus.RecordAPI].
func (c api) IndexRecord(ctx context.Context, q bus.RecordRequest) (bus.RecordPage, *bus.Error) {
	if err := c.recordLastSigned(ctx, q.Index); err != nil {
		// Usually the database is unavailable, or a later version has just replaced the
		// lists.
		c.warnUnrecorded(ctx, q.Index, err)
		return bus.RecordPage{}, bus.Errorf(bus.KindUnavailable, "the last signed index is not recorded yet; try again, or see the coordinator's log")
	}
	page, err := c.store.IndexRecord(ctx, q)
	return page, toBusError(err)
}

// recordLastSigned adds the last signed version of an index to the record, unless it is
// already recorded. Concurrent calls share the work.
func (c *Coordinator) recordLastSigned(ctx context.Context, name bus.IndexName) error {
	decision, err := c.store.UnrecordedIndex(ctx, name)
	if err != nil || decision == nil {
		return err
	}
	_, err, _ = c.recordGroup.Do(decision.Digest().String(), func() (any, error) { return nil, c.recordIndex(ctx, decision) })
	return err
}

func (c *Coordinator) recordIndex(ctx context.Context, decision *attest.Envelope) error {
	d, err := attest.ParseIndexDecision(decision.Payload)
	if err != nil {
		return err
	}
	rules, err := c.decidedRules(ctx, d)
	if err != nil {
		return err
	}
	content, err := c.readContentShared(ctx, rules, d)
	if err != nil {
		return err
	}
	// In some formats the request also uploaded the packages, which are no longer needed.
	if content.needed != nil {
		if err := c.store.ReleaseIndexFiles(ctx, d.Request, content.needed); err != nil {
			return err
		}
	}
	return c.store.RecordIndex(ctx, decision.Digest(), content.listed, content.keep)
}

func (c *Coordinator) warnUnrecorded(ctx context.Context, name bus.IndexName, err error) {
	if !errors.Is(err, context.Canceled) {
		c.log.WarnContext(ctx, "signed index not recorded for rollbacks", slog.String("suite", name.Suite), slog.String("index", name.Index), slog.Any("reason", err))
	}
}

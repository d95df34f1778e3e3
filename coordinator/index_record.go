package coordinator

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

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

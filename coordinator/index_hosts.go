package coordinator

import (
	"context"
	"log/slog"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/served"
)

// ReportUpload implements [bus.ServedAPI].
func (c api) ReportUpload(ctx context.Context, publisher string, u bus.Upload) *bus.Error {
	err := c.checkPublishes(ctx, publisher, u.Index)
	if err == nil {
		u.Remote = served.SafeAddress(u.Remote)
		err = c.store.NoteUpload(ctx, served.Upload{Upload: u})
	}
	return c.publisherBusError(ctx, publisher, err)
}

// HostRecord implements [bus.ServedAPI].
func (c api) HostRecord(ctx context.Context, publisher string, name bus.IndexName) (bus.HostRecord, *bus.Error) {
	if err := c.checkPublishes(ctx, publisher, name); err != nil {
		return bus.HostRecord{}, c.publisherBusError(ctx, publisher, err)
	}
	records, err := c.store.HostRecords(ctx)
	return hostOf(records, name), toBusError(err)
}

// checkPublishes returns an error unless the newest policy lets publisher request the index.
func (c *Coordinator) checkPublishes(ctx context.Context, publisher string, name bus.IndexName) error {
	if err := c.refreshPolicies(ctx); err != nil {
		return err
	}
	if _, _, err := c.trust.Newest().AdmitIndex(publisher, name.Suite, name.Index); err != nil {
		return denial(err)
	}
	return nil
}

// hostOf returns the record of the named index, or the zero value.
func hostOf(records []bus.HostRecord, name bus.IndexName) bus.HostRecord {
	for _, record := range records {
		if record.Index == name {
			return record
		}
	}
	return bus.HostRecord{}
}

// RecordRestoredHosts records the served indexes that a restore has noted in directory. It
// may be repeated at each start.
func (c *Coordinator) RecordRestoredHosts(ctx context.Context, directory string) error {
	uploads, err := served.ReadRestored(directory)
	if err != nil {
		c.log.WarnContext(ctx, "served indexes not recorded", slog.Any("reason", err))
	}
	for _, u := range uploads {
		if err := c.store.NoteUpload(ctx, u); err != nil {
			return err
		}
	}
	return nil
}

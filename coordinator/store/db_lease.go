package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// lease is a worker's hold on a row of a queue. Its methods lock the row, and return
// [coordinator.ErrFenced] if another worker has it by now, or it waits no longer.
type lease struct {
	table       string
	row         string // a condition with the named arguments id and certificate
	id          attest.Digest
	certificate string
	fence       int64
}

func releaseLease(j coordinator.Job) lease {
	const row = `release = @id AND certificate = @certificate AND state = 'open'`
	return lease{table: "signing_jobs", row: row, id: j.Release, certificate: j.Certificate, fence: j.Fence}
}

func indexLease(j coordinator.IndexJob) lease {
	return lease{table: "index_progress", row: `request = @id AND state = 'waiting'`, id: j.Request, fence: j.Fence}
}

func approvalLease(j coordinator.ApprovedJob) lease {
	return lease{table: "approval_progress", row: `approval = @id AND state = 'waiting'`, id: j.Envelope.Digest(), fence: j.Fence}
}

// extend keeps other workers from the row until a time.
func (l lease) extend(ctx context.Context, tx pgx.Tx, until time.Time) error {
	return l.update(ctx, tx, `claimable_at = @until`, pgx.NamedArgs{"until": until})
}

// end makes the next step due, if there is one. With the new fence, a late extension cannot delay it.
func (l lease) end(ctx context.Context, tx pgx.Tx) error {
	return l.update(ctx, tx, `claimable_at = now(), attempts = 0, fence = fence + 1`, pgx.NamedArgs{})
}

func (l lease) update(ctx context.Context, tx pgx.Tx, set string, args pgx.NamedArgs) error {
	args["id"] = l.id[:]
	args["certificate"] = l.certificate
	args["fence"] = l.fence
	tag, err := tx.Exec(ctx, `UPDATE `+l.table+` SET `+set+` WHERE fence = @fence AND `+l.row, args)
	if err == nil && tag.RowsAffected() == 0 {
		return coordinator.ErrFenced
	}
	return err
}

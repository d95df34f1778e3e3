package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// lease is a worker's temporary claim on a row of a work queue. Each claim increments the
// row's fence column, so a worker with an older fence has lost its lease. The methods lock
// the row. They return [coordinator.ErrFenced] if the fence has changed or the row's work
// is no longer pending.
type lease struct {
	table string
	row   string // SQL condition that selects the row; may use @id and @certificate
	id    attest.Digest
	// certificate is set only for a release, which has one signing job for each
	// certificate.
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

// extend prevents other workers from claiming the row before the time until.
func (l lease) extend(ctx context.Context, tx pgx.Tx, until time.Time) error {
	return l.update(ctx, tx, `claimable_at = @until`, pgx.NamedArgs{"until": until})
}

// end releases the lease and makes the row's next step, if any, due now. It increments the
// fence, so that a late call of extend cannot delay that step.
func (l lease) end(ctx context.Context, tx pgx.Tx) error {
	return l.update(ctx, tx, `claimable_at = now(), attempts = 0, fence = fence + 1`, pgx.NamedArgs{})
}

// update applies the SQL assignments in set to the leased row.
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

package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// isWithdrawn is the SQL condition that the release of the artifact a is withdrawn, or has
// a file that a withdrawal covers; compare [showWithdrawn].
const isWithdrawn = `(EXISTS (SELECT FROM withdrawn_files w WHERE w.release = a.release)
	OR (SELECT r.state = 'withdrawn' FROM releases r WHERE r.id = a.release))`

// bestFirst is an ORDER BY list for artifacts (alias a) with the same bytes. Artifacts of
// withdrawn releases come last, and those of expired releases before them. Within each
// group, the earliest in the log comes first.
const bestFirst = isWithdrawn + `, (SELECT l.state = 'expired' FROM listing l WHERE l.id = a.release), log_index`

// showWithdrawn updates views with the effects of withdrawals, and of lifts, with which the
// admins cancel a withdrawal. A withdrawal that covers files also affects other releases
// with the same files; a publisher's withdrawal affects only that publisher's releases.
//
// It sets WithdrawnFile. The state or the reason of a view changes in three cases:
//
//   - The release is logged or signed, and has a covered file. It is shown as withdrawn
//     until the withdrawal is lifted, although its stored state does not change.
//   - Its stored state is withdrawn, and the withdrawal was lifted. It stays withdrawn, but
//     its reason mentions the lift.
//   - Its stored state is withdrawn, and after a lift one of its files is covered again.
//     Its reason then describes the withdrawal that is in force.
func showWithdrawn(ctx context.Context, q querier, views ...*coordinator.View) error {
	ids := make([]attest.Digest, len(views))
	for i, v := range views {
		ids[i] = v.Release
	}
	rows, err := q.Query(ctx, `
		SELECT DISTINCT ON (release) release, name, role, author, source, version, reason
		  FROM withdrawn_files WHERE release = ANY($1) ORDER BY release, stored_at DESC, position`, column(ids))
	found, err := collect(rows, err, scanCovered)
	if err != nil {
		return err
	}
	inForce := make(map[attest.Digest]covered, len(found))
	for _, c := range found {
		inForce[c.release] = c
	}
	rows, err = q.Query(ctx, `
		SELECT DISTINCT ON (release) release, reason
		  FROM lifted_withdrawals WHERE release = ANY($1) ORDER BY release, stored_at DESC`, column(ids))
	if err != nil {
		return err
	}
	lifted := map[attest.Digest]string{}
	var release attest.Digest
	var why string
	if _, err := pgx.ForEachRow(rows, []any{digest{&release}, &why}, func() error {
		lifted[release] = why
		return nil
	}); err != nil {
		return err
	}
	for _, v := range views {
		c, isCovered := inForce[v.Release]
		if isCovered {
			v.WithdrawnFile = c.String()
		}
		why, isLifted := lifted[v.Release]
		switch {
		case isCovered && (v.State == bus.StateLogged || v.State == bus.StateSigned),
			isCovered && isLifted && v.State == bus.StateWithdrawn: // lifted, and then withdrawn again
			v.State = bus.StateWithdrawn
			v.Final = true
			v.Withdrawn = c.String()
			v.Reason = c.String()
		case isLifted && v.State == bus.StateWithdrawn:
			suffix := "; the admins lifted this, its files may be signed in new releases: " + why
			v.Withdrawn, v.Reason = v.Withdrawn+suffix, v.Reason+suffix
		}
		if v.State == bus.StateWithdrawn { // the reason is free text
			v.Code = policy.ReasonCode{Kind: policy.ReasonOther}
		}
	}
	return nil
}

// FileWithdrawals returns up to limit withdrawals that name a file and are not lifted,
// newest first. If file is not zero, it returns just the withdrawals of the file with that
// digest.
func (r *Reader) FileWithdrawals(ctx context.Context, file attest.Digest, limit int) ([]coordinator.FileWithdrawal, error) {
	rows, err := r.pool.Query(ctx, `
		SELECT sha256, author, reason, log_index FROM file_withdrawals WHERE $1 OR sha256 = $2 ORDER BY log_index DESC LIMIT $3`, file.IsZero(), file[:], limit)
	found, err := collect(rows, err, func(row pgx.CollectableRow) (coordinator.FileWithdrawal, error) {
		var w coordinator.FileWithdrawal
		err := row.Scan(digest{&w.SHA256}, &w.By, &w.Reason, &w.LogIndex)
		return w, err
	})
	return found, wrap("listing withdrawn files", err)
}

package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// jobKey is the primary key of a signing job.
type jobKey struct {
	release     attest.Digest
	certificate string
}

func scanJobKey(row pgx.CollectableRow) (jobKey, error) {
	var k jobKey
	err := row.Scan(digest{&k.release}, &k.certificate)
	return k, err
}

// jobColumns returns keys as parallel arrays for unnest.
func jobColumns(keys []jobKey) (releases [][]byte, certificates []string) {
	for i := range keys {
		releases, certificates = append(releases, keys[i].release[:]), append(certificates, keys[i].certificate)
	}
	return releases, certificates
}

// jobIsReady is the SQL condition that the open job k may be leased. It is evaluated for
// one job at a time, so that a scan in the order of claimable_at stops as soon as it has
// found enough jobs.
const jobIsReady = `EXISTS (SELECT FROM ready_jobs r WHERE r.release = k.release AND r.certificate = k.certificate OFFSET 0)`

// ClaimJobs leases up to limit signing jobs for the duration lease, starting with those
// that have been due longest. A job signs one release with one certificate. The jobs of a
// release run one at a time. If several releases need a signature by one certificate over
// the same bytes, the job of the earliest decision runs first.
func (w *Writer) ClaimJobs(ctx context.Context, limit int, lease time.Duration) ([]coordinator.Job, error) {
	var jobs []coordinator.Job
	err := w.txConfirmed(ctx, "leasing signing jobs", func(tx pgx.Tx) (bool, error) {
		jobs = nil
		rows, err := tx.Query(ctx, `
			SELECT k.release, k.certificate FROM signing_jobs k
			 WHERE k.state = 'open' AND k.claimable_at <= `+asOf+` AND `+jobIsReady+`
			 ORDER BY k.claimable_at LIMIT $1 FOR NO KEY UPDATE OF k SKIP LOCKED`, limit)
		keys, err := collect(rows, err, scanJobKey)
		if err != nil || len(keys) == 0 {
			return false, err
		}
		releases, certificates := jobColumns(keys)
		if _, err := tx.Exec(ctx, `
			UPDATE signing_jobs j SET claimable_at = clock_timestamp() + $3, fence = j.fence + 1, attempts = j.attempts + 1
			  FROM unnest($1::bytea[], $2::text[]) AS u (release, certificate)
			 WHERE j.release = u.release AND j.certificate = u.certificate`, releases, certificates, lease); err != nil {
			return false, err
		}
		jobs, err = loadJobs(ctx, tx, keys)
		return len(jobs) > 0, err
	})
	if err != nil {
		return nil, err
	}
	return jobs, nil
}

// loadJobs returns the jobs with the given keys, in log order. Each job's Missing lists the
// artifacts that its certificate still has to sign.
func loadJobs(ctx context.Context, tx pgx.Tx, keys []jobKey) ([]coordinator.Job, error) {
	releases, certificates := jobColumns(keys)
	rows, err := tx.Query(ctx, `
		SELECT j.release, j.certificate, j.fence, j.attempts, i.index, o.envelope, q.envelope, b.envelope, l.list, l.states
		  FROM unnest($1::bytea[], $2::text[]) AS u (release, certificate)
		  JOIN signing_jobs j ON j.release = u.release AND j.certificate = u.certificate
		  JOIN openings o ON o.id = j.release
		  JOIN requests q ON q.digest = o.request
		  JOIN decisions d ON d.release = j.release
		  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		  JOIN log_entries i ON i.leaf = d.leaf
		  JOIN artifact_sets l ON l.digest = d.set_digest
		 ORDER BY i.index, j.certificate`, releases, certificates)
	jobs, err := collect(rows, err, scanJob)
	if err != nil {
		return nil, err
	}
	if len(jobs) != len(keys) {
		return nil, fmt.Errorf("%d signing jobs of %d have their artifact list and states", len(jobs), len(keys))
	}
	positions := make(map[jobKey]int, len(jobs))
	for i, j := range jobs {
		positions[jobKey{j.Release, j.Certificate}] = i
	}
	rows, err = tx.Query(ctx, `
		SELECT u.release, u.certificate, a.name
		  FROM unnest($1::bytea[], $2::text[]) AS u (release, certificate)
		  JOIN artifacts a ON a.release = u.release
		 WHERE NOT EXISTS (SELECT FROM signatures s WHERE s.sha512 = a.sha512 AND s.certificate = u.certificate)
		 ORDER BY a.release, a.position`, releases, certificates)
	if err != nil {
		return nil, err
	}
	var k jobKey
	var name string
	_, err = pgx.ForEachRow(rows, []any{digest{&k.release}, &k.certificate, &name}, func() error {
		if j := &jobs[positions[k]]; attest.SignatureKindOf(j.Certificate).Signs(name) {
			j.Missing = append(j.Missing, name)
		}
		return nil
	})
	return jobs, err
}

func scanJob(row pgx.CollectableRow) (coordinator.Job, error) {
	var j coordinator.Job
	var states []byte
	if err := row.Scan(digest{&j.Release}, &j.Certificate, &j.Fence, &j.Attempts, &j.LogIndex,
		asEnvelope(&j.Opening), asEnvelope(&j.Request), asEnvelope(&j.Decision), asArtifacts(&j.Artifacts), &states); err != nil {
		return j, fmt.Errorf("release %s: %w", j.Release, err)
	}
	// states is the concatenation of the artifacts' SHA-512 states, from which the signer
	// computes signatures without the files.
	for len(states) >= attest.StateSize {
		j.States = append(j.States, attest.State(states[:attest.StateSize:attest.StateSize]))
		states = states[attest.StateSize:]
	}
	return j, nil
}

// RetryJob moves the end of the job's lease to retryAt. A non-empty reason becomes the
// release's status text. If a withdrawal covers a file of the release, RetryJob cancels the
// release's open jobs. It returns [coordinator.ErrFenced] if the lease is already lost.
func (w *Writer) RetryJob(ctx context.Context, j coordinator.Job, reason string, retryAt time.Time) error {
	return w.txAsync(ctx, "ending the lease of a signing job of release "+j.Release.Short(), func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT FROM releases WHERE id = $1 FOR NO KEY UPDATE`, j.Release[:]); err != nil {
			return err
		}
		err := releaseLease(j).extend(ctx, tx, retryAt)
		if err != nil {
			return err
		}
		if reason != "" {
			err = setWaitReason(ctx, tx, j, reason)
		}
		return errors.Join(err, suspendJobs(ctx, tx, j.Release))
	})
}

// setWaitReason sets reason as the status text of the job's release. Another release is
// assumed to wait for this job if it has a file with the same bytes, and an untried job for
// the same certificate. Such a release gets a text that says so, unless its row is locked.
func setWaitReason(ctx context.Context, tx pgx.Tx, j coordinator.Job, reason string) error {
	b := &pgx.Batch{}
	exec(b, `UPDATE releases SET reason = $2 WHERE id = $1 AND state = 'logged'`, j.Release[:], attest.CleanReason(reason))
	exec(b, `
		WITH behind AS MATERIALIZED (
		       SELECT r.id FROM artifacts a
		         JOIN artifacts same ON same.sha512 = a.sha512
		         JOIN signing_jobs k ON k.release = same.release AND k.certificate = $2 AND k.state = 'open' AND k.attempts = 0
		         JOIN releases r ON r.id = k.release AND r.state = 'logged'
		        WHERE a.release = $1 FOR NO KEY UPDATE OF r SKIP LOCKED)
		UPDATE releases SET reason = $3 WHERE id IN (SELECT id FROM behind)`, j.Release[:], j.Certificate,
		attest.CleanReason("waiting for release "+j.Release.Short()+", which has the same bytes and is "+reason))
	return send(ctx, tx, b)
}

// RefuseJob expires a logged release that will not be signed, and cancels its open jobs.
// Signatures by other certificates are kept. If the release's policy has been superseded,
// its request gets another attempt, up to [attest.MaxAttempts]. RefuseJob returns
// [coordinator.ErrFenced] if the lease is already lost.
func (w *Writer) RefuseJob(ctx context.Context, j coordinator.Job, reason string) error {
	reason = attest.CleanReason(reason)
	return w.tx(ctx, "ending release "+j.Release.Short(), func(tx pgx.Tx) error {
		var superseded bool
		if err := tx.QueryRow(ctx, `SELECT `+isSuperseded+` FROM releases WHERE id = $1 FOR NO KEY UPDATE`, j.Release[:]).Scan(&superseded); err != nil {
			return err
		}
		if err := releaseLease(j).end(ctx, tx); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `
			UPDATE signing_jobs SET state = 'cancelled', claimable_at = NULL, finished_at = now() WHERE release = $1 AND state = 'open'`, j.Release[:]); err != nil {
			return err
		}
		end := transitions{{release: j.Release, Transition: coordinator.Transition{
			State: bus.StateExpired, Reason: reason, Explanation: reason, Retry: superseded, PolicyEnded: superseded,
			ExplanationCode: policy.ReasonCode{Kind: policy.ReasonSignerRefuses},
		}}}
		if err := end.apply(ctx, tx); err != nil {
			return err
		}
		return notify(ctx, tx, coordinator.TopicSign) // releases with the same bytes may be waiting for this one
	})
}

// Signing counts the releases that have an open signing job.
func (w *Writer) Signing(ctx context.Context) (n int, err error) {
	err = w.pool.QueryRow(ctx, `SELECT count(DISTINCT release) FROM signing_jobs WHERE state = 'open'`).Scan(&n)
	return n, wrap("counting the releases that wait for signatures", err)
}

// Unsignable returns up to limit logged releases that need attention, in the order in which
// they were logged, and their total number. There are two kinds:
//
//   - releases that were logged over a minute ago, and have an open job that was leased
//     more than once
//   - releases that expired unsigned in the last week, unless a later release builds the
//     same version
func (w *Writer) Unsignable(ctx context.Context, limit int) (coordinator.Stuck, error) {
	var stuck coordinator.Stuck
	rows, err := w.pool.Query(ctx, `
		SELECT l.id, l.suite, l.source, l.version, l.architecture, r.state, r.reason, count(*) OVER ()
		  FROM (SELECT release FROM signing_jobs WHERE state = 'open' AND attempts > 1
		        UNION
		        SELECT id FROM releases WHERE state = 'expired' AND logged_at IS NOT NULL AND ended_at > now() - interval '7 days') u
		  JOIN releases r ON r.id = u.release
		  JOIN listing l ON l.id = u.release
		 WHERE CASE r.state WHEN 'logged' THEN r.logged_at < now() - interval '1 minute' ELSE NOT l.followed END
		 ORDER BY r.logged_at LIMIT $1`, limit)
	stuck.Releases, err = collect(rows, err, func(row pgx.CollectableRow) (r coordinator.StuckRelease, err error) {
		err = row.Scan(digest{&r.Release}, &r.Suite, &r.Source, &r.Version, &r.Architecture, &r.State, &r.Why, &stuck.Count)
		return r, err
	})
	return stuck, wrap("looking for releases that cannot be signed", err)
}

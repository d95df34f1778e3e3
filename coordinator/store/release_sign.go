package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

// FinishJob stores the signer's answer to a signing job, which signs one release with one
// certificate. If the caller does not know whether a call succeeded, it can safely repeat
// the call.
//
// Unless the job is already done, FinishJob returns [coordinator.ErrTooLate] if the release
// is no longer in the state Logged or has a withdrawn file, and [coordinator.ErrFenced] if
// the lease is lost.
func (w *Writer) FinishJob(ctx context.Context, m coordinator.Made) error {
	return w.tx(ctx, "storing signatures of release "+m.Job.Release.Short(), func(tx pgx.Tx) error {
		// Every withdrawal takes the policy lock exclusively, so none can come before the commit.
		if _, err := holdPolicy(ctx, tx); err != nil {
			return err
		}
		done, err := lockJob(ctx, tx, m.Job)
		if err != nil {
			return err
		}
		if done {
			return nil
		}
		if err := checkNotCovered(ctx, tx, m.Job.Release); err != nil {
			return err
		}
		if err := insertSignatures(ctx, tx, m); err != nil {
			return err
		}
		if err := insertStatementOfSignatures(ctx, tx, m); err != nil {
			return err
		}
		return finishJob(ctx, tx, m)
	})
}

// lockJob locks a job's release, and reports whether the job is already done. If it is not,
// lockJob ends the job's lease, or returns [coordinator.ErrTooLate] if the release is no
// longer in the state Logged.
func lockJob(ctx context.Context, tx pgx.Tx, j coordinator.Job) (done bool, err error) {
	var releaseState bus.State
	b := &pgx.Batch{}
	b.Queue(`SELECT state FROM releases WHERE id = $1 FOR NO KEY UPDATE`, j.Release[:]).
		QueryRow(func(row pgx.Row) error { return row.Scan(&releaseState) })
	b.Queue(`SELECT state = 'done' FROM signing_jobs WHERE release = $1 AND certificate = $2`, j.Release[:], j.Certificate).
		QueryRow(func(row pgx.Row) error { return row.Scan(&done) })
	if err := send(ctx, tx, b); err != nil {
		return done, err
	}
	if done {
		return true, nil
	}
	if releaseState != bus.StateLogged {
		return false, coordinator.ErrTooLate
	}
	return false, releaseLease(j).end(ctx, tx)
}

// checkNotCovered returns [coordinator.ErrTooLate] if a withdrawal covers a file of release.
func checkNotCovered(ctx context.Context, tx pgx.Tx, release attest.Digest) error {
	rows, err := tx.Query(ctx, `SELECT release, name, role, author, source, version, reason FROM covered_artifacts WHERE release = $1`, release[:])
	found, err := collect(rows, err, scanCovered)
	if err != nil || len(found) == 0 {
		return err
	}
	return fmt.Errorf("%w: %v", coordinator.ErrTooLate, found[0])
}

// insertSignatures stores a job's signatures. It fails if one of them differs from a stored
// signature of the same bytes by the same certificate, or if an artifact that the
// certificate must sign would be left unsigned.
func insertSignatures(ctx context.Context, tx pgx.Tx, m coordinator.Made) error {
	kind := attest.SignatureKindOf(m.Job.Certificate)
	var names []string
	var signatures [][]byte
	for name, s := range m.Signatures {
		names = append(names, name)
		signatures = append(signatures, s)
	}
	// Two releases with the same bytes may finish at the same time. Both insert in the same order, so that
	// they cannot deadlock.
	if _, err := tx.Exec(ctx, `
		INSERT INTO signatures (sha512, certificate, kind, signature, release)
		SELECT a.sha512, $2, $3, u.signature, a.release
		  FROM artifacts a JOIN unnest($4::text[], $5::bytea[]) AS u (name, signature) ON u.name = a.name
		 WHERE a.release = $1 ORDER BY a.sha512, a.position
		ON CONFLICT DO NOTHING`,
		m.Job.Release[:], m.Job.Certificate, string(kind), names, signatures); err != nil {
		return err
	}
	var conflicting int
	var unsigned []string
	if err := tx.QueryRow(ctx, `
		SELECT count(*) FILTER (WHERE u.name IS NOT NULL AND s.signature IS DISTINCT FROM u.signature),
		       array_agg(a.name) FILTER (WHERE s.signature IS NULL)
		  FROM artifacts a
		  LEFT JOIN unnest($4::text[], $5::bytea[]) AS u (name, signature) ON u.name = a.name
		  LEFT JOIN signatures s ON s.sha512 = a.sha512 AND s.certificate = $2 AND s.kind = $3
		 WHERE a.release = $1`,
		m.Job.Release[:], m.Job.Certificate, string(kind), names, signatures).Scan(&conflicting, &unsigned); err != nil {
		return err
	}
	if conflicting > 0 {
		return fmt.Errorf("%d artifacts have another signature by certificate %s already: %w", conflicting, m.Job.Certificate, coordinator.ErrExists)
	}
	if missing := slices.DeleteFunc(unsigned, func(name string) bool { return !kind.Signs(name) }); len(missing) > 0 {
		return fmt.Errorf("%d artifacts would stay without a signature by certificate %s", len(missing), m.Job.Certificate)
	}
	return nil
}

// insertStatementOfSignatures stores the signer's statement about the signatures, and queues it for the log.
// There is no statement if the job needed no new signature.
func insertStatementOfSignatures(ctx context.Context, tx pgx.Tx, m coordinator.Made) error {
	if m.Envelope == nil {
		return nil
	}
	if m.Entry == nil {
		return errors.New("signatures-made statement without log entry")
	}
	encoded, err := m.Envelope.Encode()
	if err != nil {
		return err
	}
	// The zero digest means that the entry is under no release's embargo.
	leaf, err := appendEntry(ctx, tx, *m.Entry, attest.Digest{})
	if err != nil {
		return err
	}
	d := m.Envelope.Digest()
	if _, err := tx.Exec(ctx, `
		INSERT INTO signatures_made (digest, release, certificate, envelope, leaf) VALUES ($1::bytea, $2::bytea, $3, $4, $5)`,
		d[:], m.Job.Release[:], m.Job.Certificate, encoded, leaf); err != nil {
		return err
	}
	return notify(ctx, tx, coordinator.TopicOutbox)
}

// finishJob stores the certificate, the links (see [queueLinks]) and the evidence, and
// marks the job as done. The release becomes signed when its last job is done.
func finishJob(ctx context.Context, tx pgx.Tx, m coordinator.Made) error {
	release := m.Job.Release[:]
	b := &pgx.Batch{}
	if len(m.Certificate) > 0 {
		queueCertificate(b, m.Job.Certificate, m.Certificate)
	}
	if len(m.Links) > 0 {
		queueLinks(b, m.Job.Release, m.Links)
	}
	if len(m.Evidence) > 0 {
		exec(b, `
			INSERT INTO evidence_bundles (release, bundle) VALUES ($1::bytea, $2)
			ON CONFLICT (release) DO UPDATE SET bundle = excluded.bundle, stored_at = now()`, release, m.Evidence)
	}
	exec(b, `
		UPDATE signing_jobs SET state = 'done', claimable_at = NULL, finished_at = now() WHERE release = $1 AND certificate = $2`,
		release, m.Job.Certificate)
	exec(b, `
		UPDATE releases SET state = 'signed', signed_at = now(), reason = 'signed'
		 WHERE id = $1 AND NOT EXISTS (SELECT FROM signing_jobs WHERE release = $1 AND state <> 'done')`, release)
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	// The jobs of other certificates, and of other releases with the same bytes, may be able to run now.
	return notify(ctx, tx, coordinator.TopicSign)
}

// queueLinks queues the SQL that stores links: in-toto attestations in the format of
// rebuilderd, another rebuild service, keyed by the artifact's SHA-256. It also marks their
// release to be cataloged again, so that dashboards notice the links.
func queueLinks(b *pgx.Batch, release attest.Digest, links map[attest.Digest][]byte) {
	var files, documents [][]byte
	for file, document := range links {
		files = append(files, file[:])
		documents = append(documents, document)
	}
	exec(b, `
		INSERT INTO links (sha256, release, link)
		SELECT u.sha256, $1::bytea, u.link FROM unnest($2::bytea[], $3::bytea[]) AS u (sha256, link) ORDER BY u.sha256
		ON CONFLICT DO NOTHING`, release[:], files, documents)
	exec(b, `INSERT INTO uncatalogued (release) VALUES ($1::bytea) ON CONFLICT (release) DO UPDATE SET release = EXCLUDED.release`, release[:])
}

// queueCertificate queues the SQL that stores a certificate, replacing the version that the signer sent
// before.
func queueCertificate(b *pgx.Batch, fingerprint string, certificate []byte) {
	exec(b, `
		INSERT INTO certificates AS c (fingerprint, certificate) VALUES ($1, $2)
		ON CONFLICT (fingerprint) DO UPDATE SET certificate = excluded.certificate, stored_at = now()
		 WHERE c.certificate <> excluded.certificate`, fingerprint, certificate)
}

// Parts returns the parts of a decided release's evidence that its job does not already contain.
func (w *Writer) Parts(ctx context.Context, release attest.Digest) (*coordinator.Parts, error) {
	p := &coordinator.Parts{Certificates: map[string][]byte{}}
	err := w.txAsync(ctx, "reading the evidence of release "+release.Short(), func(tx pgx.Tx) error {
		var claim storedClaim
		var decision attest.Decision
		if err := tx.QueryRow(ctx, `
			SELECT b.envelope, i.index, c.salt, c.set_digest, c.files
			  FROM decisions d
			  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
			  JOIN openings o ON o.id = d.release
			  JOIN log_entries i ON i.leaf = o.leaf
			  LEFT JOIN claims c ON c.request = o.request
			 WHERE d.release = $1`, release[:]).
			Scan(asPayload(&decision, attest.ParseDecision), &p.OpeningIndex, digest{&claim.salt}, digest{&claim.set}, &claim.files); err != nil {
			return err
		}
		var err error
		p.Claim, err = claim.parse()
		if err != nil {
			return err
		}
		p.Votes, err = envelopesOf(ctx, tx, decision.Votes)
		if err != nil {
			return err
		}
		p.Signatures, err = priorSignatures(ctx, tx, release)
		if err != nil {
			return err
		}
		return readCertificates(ctx, tx, release, p.Certificates)
	})
	if err != nil {
		return nil, err
	}
	return p, nil
}

// priorSignatures reads the stored signatures of the release's artifacts, but only from the certificates that
// sign this release. Another certificate may have signed the same bytes for another suite or under an older
// policy, and its signature is no evidence for this release.
func priorSignatures(ctx context.Context, tx pgx.Tx, release attest.Digest) ([]coordinator.PriorSignature, error) {
	rows, err := tx.Query(ctx, `
		SELECT a.name, s.certificate, s.kind, s.signature
		  FROM artifacts a JOIN signatures s ON s.sha512 = a.sha512
		 WHERE a.release = $1 AND s.certificate IN (SELECT unnest(certificates) FROM decisions WHERE release = $1)
		 ORDER BY a.position, s.certificate, s.kind`, release[:])
	all, err := collect(rows, err, pgx.RowToStructByPos[coordinator.PriorSignature])
	// A build can produce a file that has the same bytes as a derived value, which is data
	// that rebuilders compute from a built file, such as an rpm header. The file must not
	// get the value's signature, nor the value the file's.
	return slices.DeleteFunc(all, func(s coordinator.PriorSignature) bool { return !s.Kind.Signs(s.Artifact) }), err
}

// DecisionByDigest returns the logged decision about a release that has the digest d.
func (w *Writer) DecisionByDigest(ctx context.Context, d attest.Digest) (coordinator.LoggedDecision, error) {
	var out coordinator.LoggedDecision
	err := w.pool.QueryRow(ctx, `
		SELECT b.envelope, i.index
		  FROM decisions d
		  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
		  JOIN log_entries i ON i.leaf = d.leaf
		 WHERE d.digest = $1`, d[:]).
		Scan(asEnvelope(&out.Envelope), &out.LogIndex)
	return out, wrap("reading decision "+d.Short(), err)
}

// readCertificates reads the certificates that have signed or will sign the release. It leaves out a
// certificate that the signer has not sent yet.
func readCertificates(ctx context.Context, tx pgx.Tx, release attest.Digest, into map[string][]byte) error {
	rows, err := tx.Query(ctx, `
		SELECT fingerprint, certificate FROM certificates
		 WHERE fingerprint IN (SELECT unnest(certificates) FROM decisions WHERE release = $1)`, release[:])
	if err != nil {
		return err
	}
	for rows.Next() {
		var fingerprint string
		var certificate []byte
		if err := rows.Scan(&fingerprint, &certificate); err != nil {
			rows.Close()
			return err
		}
		into[fingerprint] = certificate
	}
	return rows.Err()
}

// Limits on how much of the log one call of queueUnsigned scans.
const (
	unsignedScan            = 10_000 // log entries
	unsignedScanCheckpoints = 1_000
)

// ClaimUnsigned leases up to limit decisions that still had no evidence bundle when they
// had been in the published log for minAge. Those that have been due longest come first.
//
// A bundle is normally stored with the signatures. A decision that was not signed needs one
// too, so that anybody can check it. The caller builds that bundle and passes it to
// [Writer.StoreUnsigned].
func (w *Writer) ClaimUnsigned(ctx context.Context, minAge time.Duration, limit int, lease time.Duration) ([]coordinator.Unsigned, error) {
	for more := true; more; {
		var err error
		if more, err = w.queueUnsigned(ctx, minAge); err != nil {
			return nil, err
		}
	}
	var claimed []coordinator.Unsigned
	err := w.txAsync(ctx, "leasing decisions without evidence", func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `
			WITH u AS MATERIALIZED (
			       SELECT release FROM evidence_wanted WHERE claimable_at <= `+asOf+`
			        ORDER BY claimable_at LIMIT $1 FOR NO KEY UPDATE SKIP LOCKED)
			UPDATE evidence_wanted w SET claimable_at = clock_timestamp() + $2
			  FROM u
			  JOIN decisions d ON d.release = u.release
			  JOIN log_bodies b ON b.digest = d.body AND b.leaf = d.leaf
			  JOIN log_entries i ON i.leaf = d.leaf
			  JOIN openings o ON o.id = u.release
			  JOIN requests q ON q.digest = o.request
			  JOIN artifact_sets l ON l.digest = d.set_digest
			 WHERE w.release = u.release
			RETURNING w.release, i.index, o.envelope, q.envelope, b.envelope, l.list`, limit, lease)
		claimed, err = collect(rows, err, scanUnsigned)
		return err
	})
	if err != nil {
		return nil, err
	}
	return claimed, nil
}

// queueUnsigned advances a cursor over one batch of the log entries that were published at
// least minAge ago, and queues the decisions among them that have no evidence. It reports
// whether more entries may remain. It reports false if another replica is scanning.
func (w *Writer) queueUnsigned(ctx context.Context, minAge time.Duration) (more bool, err error) {
	const what = "scanning the log for decisions without evidence"
	// from is the cursor, the next log index to scan. oldEnoughSize is the largest tree
	// size among the next checkpoints that are at least minAge old, or 0.
	var from, oldEnoughSize int64
	if err := w.pool.QueryRow(ctx, `
		SELECT p.next, COALESCE((SELECT max(c.size) FILTER (WHERE c.stored_at <= clock_timestamp() - $1::interval)
		                           FROM (SELECT size, stored_at FROM log_checkpoints WHERE size > p.next ORDER BY size LIMIT $2) c), 0)
		  FROM evidence_progress p WHERE p.id = 1`, minAge, unsignedScanCheckpoints).Scan(&from, &oldEnoughSize); err != nil || oldEnoughSize <= from {
		return false, wrap(what, err)
	}
	to := min(from+unsignedScan, oldEnoughSize)
	err = w.txAsync(ctx, what, func(tx pgx.Tx) error {
		more = false
		err := tx.QueryRow(ctx, `SELECT FROM evidence_progress WHERE id = 1 AND next = $1 FOR UPDATE SKIP LOCKED`, from).Scan()
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		more = true
		b := &pgx.Batch{}
		exec(b, `
			INSERT INTO evidence_wanted (release)
			SELECT d.release FROM log_entries i JOIN decisions d ON d.leaf = i.leaf
			 WHERE i.index >= $1 AND i.index < $2
			   AND NOT EXISTS (SELECT FROM evidence_bundles b WHERE b.release = d.release OFFSET 0)
			 ORDER BY i.index
			ON CONFLICT DO NOTHING`, from, to)
		exec(b, `UPDATE evidence_progress SET next = $1 WHERE id = 1`, to)
		return send(ctx, tx, b)
	})
	return more && err == nil, err
}

func scanUnsigned(row pgx.CollectableRow) (coordinator.Unsigned, error) {
	var u coordinator.Unsigned
	if err := row.Scan(digest{&u.Release}, &u.LogIndex,
		asEnvelope(&u.Opening), asEnvelope(&u.Request), asEnvelope(&u.Decision), asArtifacts(&u.Artifacts)); err != nil {
		return u, fmt.Errorf("release %s: %w", u.Release, err)
	}
	return u, nil
}

// StoreUnsigned stores the evidence bundle of a decision that has no signatures. An
// existing bundle is kept, because it either has signatures or is equal.
func (w *Writer) StoreUnsigned(ctx context.Context, release attest.Digest, bundle []byte) error {
	return w.tx(ctx, "storing the evidence of release "+release.Short(), func(tx pgx.Tx) error {
		b := &pgx.Batch{}
		exec(b, `INSERT INTO evidence_bundles (release, bundle) VALUES ($1::bytea, $2) ON CONFLICT DO NOTHING`, release[:], bundle)
		exec(b, `DELETE FROM evidence_wanted WHERE release = $1`, release[:])
		return send(ctx, tx, b)
	})
}

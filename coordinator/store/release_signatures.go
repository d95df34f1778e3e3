package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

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

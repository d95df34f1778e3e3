package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

// diagnoses collects diagnoses, to store them in one statement. A diagnosis says how the
// builds of a release differ, for example that one rebuilder differs from all others. The
// caller must have locked the releases.
type diagnoses struct {
	releases []attest.Digest
	found    []bus.Diagnosis
}

func (d *diagnoses) add(release attest.Digest, found bus.Diagnosis) {
	if found.Kind == "" {
		return
	}
	d.releases = append(d.releases, release)
	d.found = append(d.found, found)
}

// write stores the diagnoses. Call it before changing a release's state to conflict, or
// webhooks report the conflict twice.
func (d *diagnoses) write(ctx context.Context, tx pgx.Tx) error {
	if len(d.releases) == 0 {
		return nil
	}
	_, err := tx.Exec(ctx, `
		INSERT INTO diagnoses AS d (release, diagnosis) SELECT * FROM unnest($1::bytea[], $2::jsonb[])
		    ON CONFLICT (release) DO UPDATE SET diagnosis = excluded.diagnosis, at = now() WHERE d.diagnosis <> excluded.diagnosis`,
		column(d.releases), d.found)
	return err
}

// Suspects returns up to limit releases in suites whose diagnosis blames a single rebuilder
// or the publisher, latest diagnosis first, and their total number. Some diagnoses of the
// kind [bus.TooFewBuilds] count too. It considers only the last attempt at each request,
// and only if that ended without a logged decision.
//
// It omits diagnoses that are older than maxAge, and releases that an admin has withdrawn.
// A publisher's withdrawal does not count, because the publisher may be the suspect.
func (w *Writer) Suspects(ctx context.Context, suites []string, maxAge time.Duration, limit int) (newest []coordinator.Suspect, count int, err error) {
	// TooFewBuilds means that no two builds are equal, but that there are too few to blame
	// the source. It counts only if the publisher's claim (the digests that it expects)
	// comes from its own build: the files were not public before the rebuilds (blind), or
	// the release is of a Git tag. For an imported package, it is common that a single
	// rebuilder differs from the published file.
	rows, err := w.pool.Query(ctx, `
		SELECT r.id, r.source, r.version, d.diagnosis, count(*) OVER ()
		  FROM diagnoses d
		  JOIN public_face.releases r ON r.id = d.release
		  JOIN openings o ON o.id = d.release
		  JOIN requests q ON q.digest = o.request
		 WHERE d.at > now() - $2::interval AND r.suite = ANY($1) AND r.embargo_over AND r.logged_at IS NULL AND r.id = r.newest
		   AND (d.diagnosis ->> 'kind' IN ($3, $4) OR d.diagnosis ->> 'kind' = $5 AND r.claimed AND (r.blind OR q.git_source <> ''))
		   AND NOT EXISTS (SELECT FROM withdrawals w WHERE w.release = r.id AND `+byAdmin+`)
		 ORDER BY d.at DESC, r.id LIMIT $6`,
		suites, maxAge, bus.PublisherDiffers, bus.RebuilderDiffers, bus.TooFewBuilds, limit)
	newest, err = collect(rows, err, func(row pgx.CollectableRow) (coordinator.Suspect, error) {
		var s coordinator.Suspect
		err := row.Scan(digest{&s.Release}, &s.Source, &s.Version, &s.Diagnosis, &count)
		return s, err
	})
	return newest, count, wrap("looking for builds that differ from all others", err)
}

// Contradicting implements [coordinator.Store]. It returns the newest release whose
// claim lists file, although no rebuilder built that file. It searches only releases with a
// diagnosis, which are few, and whose digests are no longer secret. File lists are stored
// as JSON with hexadecimal digests, so a substring search finds the file.
func (w *Writer) Contradicting(ctx context.Context, file attest.Digest) (attest.Digest, error) {
	var release attest.Digest
	err := w.pool.QueryRow(ctx, `
		SELECT d.release
		  FROM diagnoses d
		  JOIN openings o ON o.id = d.release
		  JOIN claims c ON c.request = o.request
		 WHERE position($1::bytea IN c.files) > 0
		   AND (SELECT e.over FROM embargoes e WHERE e.release = d.release)
		   AND NOT EXISTS (SELECT FROM statements s JOIN artifact_sets l ON l.digest = s.set_digest
		                    WHERE s.release = d.release AND position($1::bytea IN l.list) > 0)
		 ORDER BY o.opened_at DESC, o.id LIMIT 1`, []byte(`"sha256":"`+file.String()+`"`)).Scan(digest{&release})
	return release, wrap("looking for a claim of file "+file.Short(), err)
}

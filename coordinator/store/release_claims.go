package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
)

// storedClaim holds the columns of a claim, the digests of the publisher's own build.
// Rebuilders see only a salted digest of the claim, so that they cannot copy it. A
// storedClaim is zero if the request has no claim.
type storedClaim struct {
	salt, set attest.Digest
	files     []byte // NULL if the claim covers all files of the build, so that set suffices
}

// parse returns the claim, or nil if there is none.
func (s storedClaim) parse() (*attest.Claim, error) {
	if s.set.IsZero() {
		return nil, nil //nolint:nilnil // most requests claim nothing
	}
	c := &attest.Claim{Salt: s.salt, Set: s.set}
	if s.files != nil {
		files, err := attest.ParseArtifacts(s.files)
		if err != nil {
			return nil, fmt.Errorf("claimed files: %w", err)
		}
		c.Files = &files
	}
	return c, nil
}

// insertClaim adds a statement to b that stores the request's claim c.
func insertClaim(b *pgx.Batch, request attest.Digest, c attest.Claim) error {
	var files []byte
	if c.Files != nil {
		var err error
		if files, err = c.Files.Encode(); err != nil {
			return fmt.Errorf("claimed files: %w", err)
		}
	}
	exec(b, `INSERT INTO claims (request, salt, set_digest, files) VALUES ($1::bytea, $2::bytea, $3::bytea, $4)`,
		request[:], c.Salt[:], c.Set[:], files)
	return nil
}

// EarlierClaim implements [coordinator.Store]. It returns the stored claim whose
// salted digest is r.Claim, from a request with the same suite, source, version,
// architecture and publisher as r. The query computes the salted digest of each candidate,
// which is cheap because there are few.
func (w *Writer) EarlierClaim(ctx context.Context, r attest.Request) (*attest.Claim, error) {
	rows, err := w.pool.Query(ctx, `
		SELECT c.salt, c.set_digest, c.files
		  FROM requests q JOIN claims c ON c.request = q.digest
		 WHERE q.suite = $1 AND q.source = $2 AND q.version = $3 AND q.architecture = $4 AND q.publisher = $5
		   AND sha256(c.salt || c.set_digest) = $6 LIMIT 1`,
		r.Suite, r.Source, r.Version, r.Architecture, r.Publisher, r.Claim[:])
	if err != nil {
		return nil, wrap("looking for an earlier claim", err)
	}
	claim, err := pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) (*attest.Claim, error) {
		var c storedClaim
		if err := row.Scan(digest{&c.salt}, digest{&c.set}, &c.files); err != nil {
			return nil, err
		}
		return c.parse()
	})
	return claim, wrap("looking for an earlier claim", err)
}

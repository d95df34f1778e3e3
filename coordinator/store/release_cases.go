package store

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

// signedVote is a rebuilder's statement in its original envelope, as the signer needs it.
type signedVote struct {
	digest   attest.Digest
	envelope *attest.Envelope
}

// sortedEnvelopes sorts votes by digest, and returns their envelopes. The sort is not done
// in SQL, where ORDER BY would make PostgreSQL scan its whole index of digests instead of
// sorting a few rows.
func sortedEnvelopes(votes []signedVote) []*attest.Envelope {
	slices.SortFunc(votes, func(a, b signedVote) int { return bytes.Compare(a.digest[:], b.digest[:]) })
	out := make([]*attest.Envelope, len(votes))
	for i, v := range votes {
		out[i] = v.envelope
	}
	return out
}

// loadCases returns the data that the evaluation of each release in ids needs, in the order
// of ids. The caller must have locked the releases in an earlier statement of tx.
//
// Statements were verified on arrival, so only their payloads are read. Case.Policy stays
// nil: the coordinator fills it in from its verified policies. Artifact lists are loaded
// only for a release whose claim (the digests of the publisher's own build) lists
// individual files, because its verdict depends on them.
func loadCases(ctx context.Context, tx pgx.Tx, ids []attest.Digest) ([]coordinator.Case, error) {
	byID := make(map[attest.Digest]*coordinator.Case, len(ids))
	b := &pgx.Batch{}
	b.Queue(`
		SELECT o.id, o.request, o.suite, o.envelope, q.envelope, c.salt, c.set_digest, c.files
		  FROM openings o
		  JOIN requests q ON q.digest = o.request
		  LEFT JOIN claims c ON c.request = o.request
		 WHERE o.id = ANY($1)`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			k, err := scanCase(rows)
			if err != nil {
				return err
			}
			byID[k.Release] = k
		}
		return rows.Err()
	})
	b.Queue(`
		SELECT digest, disposition, payload FROM statements WHERE release = ANY($1)`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			var v policy.Vote
			var disposition coordinator.Disposition
			var payload []byte
			if err := rows.Scan(digest{&v.Statement}, &disposition, &payload); err != nil {
				return err
			}
			var err error
			if v.Rebuild, err = attest.ParseRebuild(payload); err != nil {
				return fmt.Errorf("statement %s: %w", v.Statement, err)
			}
			k := byID[v.Release]
			if disposition == coordinator.Late {
				k.Late = append(k.Late, v)
			} else {
				k.Votes = append(k.Votes, v)
			}
		}
		return rows.Err()
	})
	// An equivocation is two different votes of one operator. It counts as an objection
	// only if its second vote arrived before voting closed, because the signer evaluates
	// only those votes. A later equivocation remains proof of misbehavior, but does not
	// affect the verdict.
	b.Queue(`
		SELECT x.release, x.rebuilder FROM equivocations x JOIN statements s ON s.digest = x.second
		 WHERE x.release = ANY($1) AND s.disposition <> 'late' ORDER BY x.operator`, column(ids)).Query(func(rows pgx.Rows) error {
		for rows.Next() {
			var release attest.Digest
			o := policy.Objection{Kind: policy.ObjectionEquivocation}
			if err := rows.Scan(digest{&release}, &o.Rebuilder); err != nil {
				return err
			}
			byID[release].Objections = append(byID[release].Objections, o)
		}
		return rows.Err()
	})
	if err := send(ctx, tx, b); err != nil {
		return nil, err
	}
	// The copies in out and withClaimedFiles share their maps, so loadLists fills in the
	// returned cases too.
	out := make([]coordinator.Case, len(ids))
	var withClaimedFiles []coordinator.Case
	for i, id := range ids {
		k := byID[id]
		if k == nil {
			return nil, errMissing("opening", id)
		}
		out[i] = *k
		if k.Claim != nil && k.Claim.Files != nil {
			withClaimedFiles = append(withClaimedFiles, *k)
		}
	}
	return out, loadLists(ctx, tx, withClaimedFiles)
}

// loadLists adds to each case's Sets the missing artifact lists of its votes, including
// late votes.
func loadLists(ctx context.Context, tx pgx.Tx, cases []coordinator.Case) error {
	lists := map[attest.Digest]attest.Artifacts{}
	var sets [][]byte
	for _, k := range cases {
		for _, v := range slices.Concat(k.Votes, k.Late) {
			_, loaded := k.Sets[v.Set]
			if _, known := lists[v.Set]; !loaded && !known && !v.Set.IsZero() {
				// The nil entry keeps the digest from being added to sets twice.
				lists[v.Set], sets = nil, append(sets, v.Set[:])
			}
		}
	}
	if len(sets) == 0 {
		return nil
	}
	b := &pgx.Batch{}
	queueLists(b, sets, lists)
	if err := send(ctx, tx, b); err != nil {
		return err
	}
	for _, k := range cases {
		for _, v := range slices.Concat(k.Votes, k.Late) {
			if list := lists[v.Set]; list != nil {
				k.Sets[v.Set] = list
			}
		}
	}
	return nil
}

// queueLists adds a query to b that reads the artifact lists with the digests in sets into
// the map into.
func queueLists(b *pgx.Batch, sets [][]byte, into map[attest.Digest]attest.Artifacts) {
	b.Queue(`SELECT digest, list FROM artifact_sets WHERE digest = ANY($1)`, sets).Query(func(rows pgx.Rows) error {
		var set attest.Digest
		var encoded []byte
		_, err := pgx.ForEachRow(rows, []any{digest{&set}, &encoded}, func() error {
			list, err := attest.ParseArtifacts(encoded)
			into[set] = list
			return err
		})
		return err
	})
}

func scanCase(row pgx.Row) (*coordinator.Case, error) {
	k := &coordinator.Case{Sets: map[attest.Digest]attest.Artifacts{}}
	// Both fields share one map, so that loadLists fills both.
	k.Lists = k.Sets
	var claim storedClaim
	err := row.Scan(digest{&k.Release}, digest{&k.RequestDigest}, &k.Suite,
		asPayload(&k.Opening, attest.ParseOpening), asPayload(&k.Request, attest.ParseRequest),
		digest{&claim.salt}, digest{&claim.set}, &claim.files)
	if err == nil {
		k.Claim, err = claim.parse()
	}
	if err != nil {
		return nil, fmt.Errorf("release %s: %w", k.Release, err)
	}
	return k, nil
}

// loadUndecided returns the releases ids with the original envelopes that the signer needs,
// sorted by id. The releases must be locked, and their vote sets closed.
func loadUndecided(ctx context.Context, tx pgx.Tx, ids []attest.Digest) ([]coordinator.Undecided, error) {
	rows, err := tx.Query(ctx, `
		SELECT o.id, o.request, o.suite, o.envelope, q.envelope, c.salt, c.set_digest, c.files, r.fence, l.list
		  FROM openings o
		  JOIN releases r ON r.id = o.id
		  JOIN requests q ON q.digest = o.request
		  JOIN artifact_sets l ON l.digest = r.agreed_set
		  LEFT JOIN claims c ON c.request = o.request
		 WHERE o.id = ANY($1) ORDER BY o.id`, column(ids))
	out, err := collect(rows, err, scanUndecided)
	if err == nil && len(out) != len(ids) {
		err = fmt.Errorf("%d of %d closed releases found", len(out), len(ids))
	}
	if err != nil {
		return nil, err
	}
	return out, loadVotes(ctx, tx, out)
}

// loadVotes sets the Votes of each release in closed to the envelopes of its statements,
// except late ones.
func loadVotes(ctx context.Context, tx pgx.Tx, closed []coordinator.Undecided) error {
	ids := make([]attest.Digest, len(closed))
	votes := make(map[attest.Digest][]signedVote, len(closed))
	for i := range closed {
		ids[i] = closed[i].Release
	}
	rows, err := tx.Query(ctx, `
		SELECT release, digest, payload, keyid, signature
		  FROM statements WHERE release = ANY($1) AND disposition <> 'late'`, column(ids))
	if err != nil {
		return err
	}
	for rows.Next() {
		var release attest.Digest
		v := signedVote{envelope: newStatement()}
		e := v.envelope
		if err := rows.Scan(digest{&release}, digest{&v.digest}, &e.Payload, &e.Signatures[0].KeyID, &e.Signatures[0].Sig); err != nil {
			rows.Close()
			return err
		}
		votes[release] = append(votes[release], v)
	}
	for i := range closed {
		closed[i].Votes = sortedEnvelopes(votes[closed[i].Release])
	}
	return rows.Err()
}

func scanUndecided(row pgx.CollectableRow) (coordinator.Undecided, error) {
	var u coordinator.Undecided
	var claim storedClaim
	err := row.Scan(digest{&u.Release}, digest{&u.RequestDigest}, &u.Suite, asEnvelope(&u.Opening), asEnvelope(&u.Request),
		digest{&claim.salt}, digest{&claim.set}, &claim.files, &u.Fence, asArtifacts(&u.Artifacts))
	if err == nil {
		u.Claim, err = claim.parse()
	}
	if err == nil {
		u.Terms, err = attest.ParseOpening(u.Opening.Payload)
	}
	if err != nil {
		return u, fmt.Errorf("release %s: %w", u.Release, err)
	}
	return u, nil
}

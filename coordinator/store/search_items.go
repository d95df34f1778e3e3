package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
)

// itemQuery holds the SQL fragments that select the items of one kind. An item is something
// that admins can look up in order to withdraw or review it, such as a release, an approval
// or an index.
//
// Every kind yields the same columns, in the order in which [scanItem] reads them:
// position, id, file, title, suite, source, commit, state, time, log index, over,
// publisher, index, statement, decision, certificates, vote digests and rebuilders. A
// column that does not apply is empty or NULL.
type itemQuery struct {
	position   string // first column: a unique key for ordering and paging
	rest       string // the other columns, and the FROM clause
	withDigest string // condition that one of the item's digests is in the range from $2 to $3
}

const (
	inRange = ` BETWEEN $2::bytea AND $3::bytea`
	// adminWithdrew is the condition that an admin's withdrawal covers the file f.
	adminWithdrew = `EXISTS (SELECT FROM covered_files c WHERE c.sha256 = f.sha256 AND c.role = 'admin')`
	// loggedDecision is the envelope of the decision d, if it has the log entry i.
	loggedDecision = `(SELECT envelope FROM log_bodies WHERE digest = d.body AND i.index IS NOT NULL LIMIT 1)`
	// hasSuccessor is the condition that a later release replaces the decided release o:
	// its next attempt is under way, or the same files have a later logged decision in the
	// same suite. An admin's withdrawal of either release with its files would stop both.
	hasSuccessor = `EXISTS (SELECT FROM openings n JOIN releases s ON s.id = n.id
	                     WHERE n.request = o.request AND n.attempt > o.attempt AND s.state IN ('building', 'held', 'agreed'))
	         OR EXISTS (SELECT FROM artifacts same
	                      JOIN decisions n ON n.release = same.release JOIN releases s ON s.id = n.release JOIN openings u ON u.id = s.id
	                     WHERE same.sha256 = (SELECT sha256 FROM artifacts WHERE release = o.id LIMIT 1)
	                       AND n.set_digest = d.set_digest AND n.leaf > d.leaf AND u.suite = o.suite AND s.state IN ('logged', 'signed'))`
	// noVotes fills the last two columns for kinds that have no votes.
	noVotes = `NULL::bytea[], NULL::text[]`
)

// itemQueries has the query for each kind of item. The boolean column after the log index
// becomes [bus.Item.Over], which is true if admins need not act on the item any more.
var itemQueries = map[bus.ItemKind]itemQuery{
	// A decision is secret until logged_at, so the query ignores it before then. A decided
	// release is over only if an admin has withdrawn all its files or it has a successor.
	// Its state does not suffice: it may be partly signed, and a thief of the publisher's
	// key could have withdrawn it.
	//
	// An undecided release that has expired or is in conflict is over, unless it is the
	// latest attempt at a request that still waits for the next to be opened.
	bus.ItemRelease: {
		position: `o.id`,
		rest: `o.id, NULL::bytea, concat_ws(' ', q.source, q.version, q.architecture), q.suite, q.source, q.git_commit,
		       r.state, COALESCE(d.stored_at, o.opened_at), i.index,
		       CASE WHEN d.release IS NOT NULL THEN NOT EXISTS (SELECT FROM artifacts f WHERE f.release = o.id AND NOT ` + adminWithdrew + `) OR ` + hasSuccessor + `
		            WHEN r.state IN ('expired', 'conflict') THEN NOT (p.wanted AND o.attempt = p.attempts)
		            ELSE r.state = 'withdrawn' END,
		       q.publisher, '', o.envelope, ` + loggedDecision + `, d.certificates, v.digests, v.rebuilders
		  FROM openings o
		  JOIN releases r ON r.id = o.id
		  JOIN requests q ON q.digest = o.request
		  JOIN request_progress p ON p.request = o.request
		  LEFT JOIN decisions d ON d.release = o.id AND r.logged_at IS NOT NULL
		  LEFT JOIN log_entries i ON i.leaf = d.leaf
		 CROSS JOIN LATERAL (SELECT array_agg(s.digest::bytea) AS digests, array_agg(s.rebuilder) AS rebuilders FROM statements s
		                      WHERE s.release = o.id AND s.outcome = 'built' AND (d.release IS NULL OR s.set_digest = d.set_digest)) v`,
		withDigest: `o.id IN (SELECT id FROM openings WHERE id` + inRange + `
		                UNION SELECT id FROM openings JOIN request_progress USING (request) WHERE attempt = attempts AND request` + inRange + `
		                UNION SELECT id FROM decisions JOIN releases ON id = release WHERE logged_at IS NOT NULL AND digest` + inRange + `)`,
	},
	bus.ItemApproval: {
		position: `f.digest`,
		rest: `f.digest, f.sha256, concat_ws(' ', f.kind, f.name, 'of ' || NULLIF(f.source, '')), f.suite, f.source,
		       COALESCE(substring(f.tag_text FROM '^object ([0-9a-f]+)'), ''),
		       CASE WHEN ` + adminWithdrew + ` THEN 'withdrawn' ELSE p.state END, COALESCE(d.stored_at, p.waits_since), i.index,
		       p.state = 'refused' OR ` + adminWithdrew + `,
		       '', '', p.envelope, ` + loggedDecision + `, NULL::text[], ` + noVotes + `
		  FROM signing_approvals f
		  JOIN approval_progress p ON p.approval = f.digest
		  LEFT JOIN approved_decisions d ON d.digest = COALESCE(p.signed_under, p.decision)
		  LEFT JOIN log_entries i ON i.leaf = d.leaf`,
		withDigest: `f.digest IN (SELECT digest FROM signing_approvals WHERE digest` + inRange + ` OR sha256` + inRange + `
		                    UNION SELECT approval FROM approved_decisions WHERE digest` + inRange + `)`,
	},
	bus.ItemIndex: {
		position: `f.digest`,
		rest: `f.digest, f.sha256, 'index ' || f.index, f.suite, '', '',
		       p.state, COALESCE(d.stored_at, p.waits_since), i.index, p.state = 'refused',
		       f.publisher, f.index, NULL::bytea, ` + loggedDecision + `,
		       array_remove(ARRAY[s.certificate::text, s.second_certificate::text], NULL), ` + noVotes + `
		  FROM index_requests f
		  JOIN index_progress p ON p.request = f.digest
		  LEFT JOIN index_decisions d ON d.digest = p.decision
		  LEFT JOIN index_signed s ON s.decision = d.digest
		  LEFT JOIN log_entries i ON i.leaf = d.leaf`,
		withDigest: `f.digest IN (SELECT digest FROM index_requests WHERE digest` + inRange + ` OR sha256` + inRange + `
		                    UNION SELECT request FROM index_decisions WHERE digest` + inRange + `)`,
	},
	// An exemption lets an index list a file without a decision. It is listed even after it
	// has ended, because an index may keep a file that it listed before. An exemption by
	// package name is one item, without a file.
	bus.ItemExemption: allowedFiles(`f.title`,
		`(SELECT approval, sha256::bytea, leaf, stored_at, 'exempt file' AS title FROM index_exemptions
		  UNION ALL SELECT DISTINCT approval, NULL::bytea, leaf, stored_at, 'exemption by name in suite ' || suite FROM exempt_names)`),
	bus.ItemRollback: allowedFiles(`'rollback in index ' || f.index_name || ' of suite ' || f.suite`,
		`(SELECT approval, NULL::bytea AS sha256, leaf, stored_at, suite, index_name FROM rollbacks)`),
	bus.ItemFile: undecidedFiles,
	bus.ItemLift: allowedFiles(`'file whose withdrawal was lifted'`,
		`(SELECT DISTINCT l.approval, w.sha256, l.leaf, l.stored_at FROM lifted_withdrawals l JOIN withdrawn_files w USING (withdrawal)
		  UNION SELECT l.approval, w.sha256, l.leaf, l.stored_at FROM lifted_lost_items l JOIN withdrawn_files w ON w.withdrawal = l.id)`),
	// A withdrawal is over if the admins have lifted (canceled) it. A publisher's
	// withdrawal is also over if an admin has withdrawn all its files too.
	bus.ItemWithdrawal: {
		position: `w.digest`,
		rest: `COALESCE(w.release, w.digest), CASE WHEN w.release IS NULL THEN files.first END,
		       CASE WHEN w.release IS NULL THEN 'withdrawal of a file' ELSE concat_ws(' ', 'withdrawal of', q.source, q.version, q.architecture) END,
		       COALESCE(q.suite, ''), COALESCE(q.source, ''), '',
		       CASE WHEN files.first IS NULL THEN '` + bus.StateNoFiles + `' ELSE 'withdrawn' END, w.stored_at, i.index,
		       EXISTS (SELECT FROM lifted_withdrawals l WHERE l.withdrawal = w.digest) OR COALESCE(files.confirmed, false),
		       '', '', w.envelope, NULL::bytea, NULL::text[], ` + noVotes + `
		  FROM withdrawals w
		  LEFT JOIN openings o ON o.id = w.release
		  LEFT JOIN requests q ON q.digest = o.request
		  LEFT JOIN log_entries i ON i.leaf = w.leaf
		 CROSS JOIN LATERAL (SELECT (array_agg(f.sha256::bytea))[1] AS first, bool_and(f.role <> 'admin' AND ` + adminWithdrew + `) AS confirmed
		                       FROM withdrawn_files f WHERE f.withdrawal = w.digest) files`,
		withDigest: `w.digest` + inRange,
	},
}

// allowedFiles returns the query for items that come from admins' approvals. title is an
// SQL expression, and table is a subquery with the columns approval, sha256, leaf and
// stored_at.
func allowedFiles(title, table string) itemQuery {
	return itemQuery{
		position: `(f.approval || COALESCE(f.sha256::bytea, ''))`,
		rest: `f.approval, f.sha256, ` + title + `, '', '', '',
		       CASE WHEN ` + adminWithdrew + ` THEN 'withdrawn' ELSE 'allowed' END, f.stored_at, i.index, ` + adminWithdrew + `,
		       '', '', b.envelope, NULL::bytea, NULL::text[], ` + noVotes + `
		  FROM ` + table + ` f
		 CROSS JOIN LATERAL (SELECT envelope FROM log_bodies WHERE digest = f.approval LIMIT 1) b
		  LEFT JOIN log_entries i ON i.leaf = f.leaf`,
		withDigest: `f.approval` + inRange + ` OR f.sha256` + inRange,
	}
}

// ItemsWithDigest returns up to limit items of a kind that have a digest in the range from
// first to last. Which digests count depends on the kind; see withDigest in [itemQueries].
func (w *Writer) ItemsWithDigest(ctx context.Context, kind bus.ItemKind, first, last attest.Digest, limit int) ([]search.ItemRow, error) {
	return w.items(ctx, kind, limit, itemQueries[kind].withDigest, first[:], last[:])
}

// ItemsAfter returns up to limit items of a kind that follow position. A nil position
// starts at the beginning.
func (w *Writer) ItemsAfter(ctx context.Context, kind bus.ItemKind, position []byte, limit int) ([]search.ItemRow, error) {
	return w.items(ctx, kind, limit, itemQueries[kind].position+` > COALESCE($2::bytea, '')`, position)
}

// ApprovedTags returns the approvals of a tag.
func (w *Writer) ApprovedTags(ctx context.Context, source, name string, limit int) ([]search.ItemRow, error) {
	return w.items(ctx, bus.ItemApproval, limit, `f.kind = 'tag' AND f.source = $2 AND f.name = $3`, source, name)
}

// items returns up to limit items of a kind that satisfy the SQL condition where. The
// placeholders for args start at $2.
func (w *Writer) items(ctx context.Context, kind bus.ItemKind, limit int, where string, args ...any) ([]search.ItemRow, error) {
	q := itemQueries[kind]
	// Plan the query for each call, because its selectivity depends on the argument values.
	rows, err := w.pool.Query(ctx, `SELECT `+q.position+`, `+q.rest+` WHERE `+where+` ORDER BY 1 LIMIT $1`,
		append([]any{pgx.QueryExecModeCacheDescribe, limit}, args...)...)
	found, err := collect(rows, err, scanItem)
	for i := range found {
		found[i].Kind = kind
	}
	return found, wrap("listing items of the kind "+string(kind), err)
}

func scanItem(row pgx.CollectableRow) (r search.ItemRow, err error) {
	var votes [][]byte
	var rebuilders []string
	err = row.Scan(&r.Position, digest{&r.ID}, digest{&r.File}, &r.Title, &r.Suite, &r.Source, &r.Commit,
		&r.State, timestamp{&r.At}, &r.LogIndex, &r.Over,
		&r.Publisher, &r.Index, asEnvelope(&r.Statement).orNull(), asEnvelope(&r.Decision).orNull(), &r.Certificates, &votes, &rebuilders)
	if err != nil {
		return r, err
	}
	r.Votes = map[attest.Digest]string{}
	for i, vote := range votes {
		r.Votes[attest.Digest(vote)] = rebuilders[i]
	}
	return r, nil
}

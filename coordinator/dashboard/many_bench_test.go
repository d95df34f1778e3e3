//go:build bench

package dashboard_test

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// sources is how many sources the generated releases have.
const sources = 40_000

// fill inserts n releases, with statements of seven rebuilders, directly into the tables.
// Writing them through the coordinator would take an hour. The releases were opened 30
// seconds apart, and the newest thousand are still open. One in 50 is a conflict that is
// followed by a further try. Indexes stay in place, but triggers are disabled.
func (h *fixture) fill(n int) {
	h.t.Helper()
	ctx := h.t.Context()
	conn, err := pgx.ConnectConfig(ctx, h.owner.Config().ConnConfig)
	testkit.Check(h.t, err)
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	for _, sql := range []string{
		`SET search_path = reprosign`,
		`SET session_replication_role = replica`,
		`SET maintenance_work_mem = '1GB'`,
		`CREATE TEMP TABLE of AS
		 SELECT g, sha256(convert_to('request ' || g, 'UTF8')) AS request, sha256(convert_to('release ' || g, 'UTF8')) AS id,
		        CASE first % 3 WHEN 0 THEN 'testing' ELSE 'stable' END AS suite, 'package-' || first % :sources AS source, '1.' || g / :sources AS version,
		        CASE g % 5 WHEN 0 THEN 'arm64' ELSE 'amd64' END AS architecture, now() - (:n - g) * interval '30 seconds' AS opened_at,
		        CASE WHEN g > :n - 1000 THEN 'building' WHEN g % 50 = 1 THEN 'conflict' WHEN g % 50 = 2 THEN 'expired' ELSE 'signed' END AS state,
		        convert_to(format('[{"kind":"deb","name":"package-%s_1.%s_amd64.deb","sha256":"%s","sha512":"%s%s","size":1000}]', g % :sources, g / :sources,
		                          encode(sha256(convert_to('file ' || g, 'UTF8')), 'hex'), encode(sha256(convert_to('a' || g, 'UTF8')), 'hex'),
		                          encode(sha256(convert_to('b' || g, 'UTF8')), 'hex')), 'UTF8') AS list
		   FROM generate_series(1, :n) AS g CROSS JOIN LATERAL (SELECT g - (g % 50 = 2)::int AS first) try`,
		`INSERT INTO requests (digest, envelope, publisher, suite, source, version, architecture, claimed, claim_public, stored_at)
		 SELECT request, '', 'publisher', suite, source, version, architecture, false, false, opened_at FROM of`,
		`INSERT INTO request_progress (request, publisher, attempts, wanted, open) SELECT request, 'publisher', 1, false, state = 'building' FROM of`,
		`INSERT INTO log_leaves (id, leaf, leaf_hash) OVERRIDING SYSTEM VALUE
		 SELECT l.id, l.leaf, sha256('\x00'::bytea || l.leaf)
		   FROM generate_series(1, 2 * :n) AS g
		  CROSS JOIN LATERAL (SELECT 1000 + g AS id, convert_to(format('{"spec":{"hashedRekordV002":{"data":{"digest":"%s"}}}}',
		                             encode(sha256(convert_to('leaf ' || g, 'UTF8')), 'base64')), 'UTF8') AS leaf) l`,
		`INSERT INTO log_entries (index, leaf) SELECT 1000 + g, 1000 + g FROM generate_series(1, 2 * :n) AS g`,
		`INSERT INTO openings (id, request, attempt, suite, policy, policy_serial, envelope, leaf, rebuilders, operators, operator_count, threshold, retries, opened_at, deadline)
		 SELECT id, request, 1, suite, p.digest, 1, '', 1000 + g, r.names, r.operators, 7, 3, 0, opened_at, opened_at + interval '1 day'
		   FROM of CROSS JOIN (SELECT digest FROM policies) p
		  CROSS JOIN (SELECT array_agg('rebuilder-' || i) AS names, array_agg('operator-' || i) AS operators FROM generate_series(1, 7) i) r`,
		`INSERT INTO artifact_sets (digest, list, states) SELECT sha256(list), list, decode(repeat('00', 204), 'hex') FROM of`,
		`INSERT INTO releases (id, state, reason, explanation, views, agreed_set, closed_at, decided_at, logged_at, signed_at, ended_at, announced_at, due_at)
		 SELECT id, state, 'waiting for 3 of 7 operators', CASE state WHEN 'building' THEN '' ELSE '6 of 7 operators agree; operator-7 failed to build' END,
		        CASE state WHEN 'building' THEN NULL ELSE '{agrees,agrees,agrees,agrees,agrees,agrees,build-failed}'::text[] END,
		        CASE state WHEN 'signed' THEN sha256(list) END, CASE state WHEN 'signed' THEN opened_at + interval '9 minutes' END,
		        CASE state WHEN 'signed' THEN opened_at + interval '9 minutes' END, CASE state WHEN 'signed' THEN opened_at + interval '9 minutes' END,
		        CASE state WHEN 'signed' THEN opened_at + interval '10 minutes' END, CASE WHEN state IN ('conflict', 'expired') THEN opened_at + interval '1 day' END,
		        opened_at, CASE state WHEN 'building' THEN opened_at + interval '1 day' END
		   FROM of`,
		`INSERT INTO statements (digest, release, rebuilder, operator, outcome, set_digest, isolation, disposition, received_at, vote, payload, keyid, signature)
		 SELECT sha256(s.payload), o.id, 'rebuilder-' || i, 'operator-' || i, CASE i WHEN 7 THEN 'build-failed' ELSE 'built' END,
		        CASE WHEN i < 7 THEN sha256(o.list) END, 'bwrap', 'counted', o.opened_at + i * interval '1 minute', i < 7, s.payload, 'key', '\x00'
		   FROM of o CROSS JOIN generate_series(1, 7) AS i
		  CROSS JOIN LATERAL (SELECT convert_to(format('vote of %s on %s', i, o.g), 'UTF8') AS payload) s
		  WHERE o.state <> 'building' OR i < 3`,
		`INSERT INTO decisions (release, digest, set_digest, leaf, stored_at, body, certificates)
		 SELECT id, sha256(id), sha256(list), 1000 + :n + g, opened_at + interval '9 minutes', sha256(id), '{}' FROM of WHERE state = 'signed'`,
		`INSERT INTO artifacts (release, position, suite, source, name, kind, size, sha256, sha512)
		 SELECT id, 0, suite, source, l.a ->> 'name', 'deb', 1000, decode(l.a ->> 'sha256', 'hex'), decode(l.a ->> 'sha512', 'hex')
		   FROM of CROSS JOIN LATERAL (SELECT convert_from(list, 'UTF8')::jsonb -> 0 AS a) l WHERE state = 'signed'`,
		`INSERT INTO signatures (sha512, certificate, kind, signature, release, made_at)
		 SELECT sha512, '0123456789ABCDEF0123456789ABCDEF01234567', 'detached-binary', decode(repeat('00', 119), 'hex'), release, now() FROM artifacts`,
		`INSERT INTO listing (id, suite, source, version, architecture, opened_at, deadline, state, followed)
		 SELECT id, suite, source, version, architecture, opened_at, opened_at + interval '1 day', state, g % 50 = 1 FROM of`,
		`INSERT INTO replaced_counts (suite, state, n) SELECT suite, state, count(*) FROM listing WHERE followed GROUP BY 1, 2`,
		`INSERT INTO standings (suite, source, architecture, version, result, release, opened_at, releases, signed, insecure)
		 SELECT DISTINCT ON (suite, source, architecture) suite, source, architecture, version,
		        CASE WHEN state = 'signed' THEN 'equal' WHEN state = 'building' THEN 'waiting' WHEN g % 100 = 2 THEN 'failed' ELSE 'differs' END,
		        id, opened_at, ARRAY[id], state = 'signed', false
		   FROM of ORDER BY suite, source, architecture, g DESC`,
		`UPDATE standings SET rated = CASE result WHEN 'equal' THEN 'reproduced' WHEN 'differs' THEN 'not-reproduced' ELSE result END`,
		`INSERT INTO standing_counts (suite, day, result, signed, insecure, rated, n)
		 SELECT suite, (opened_at AT TIME ZONE 'UTC')::date, result, signed, insecure, rated, count(*) FROM standings GROUP BY 1, 2, 3, 4, 5, 6`,
		`INSERT INTO published_versions (suite, source, architecture, version, result, rated, release, opened_at, releases, insecure, refused_because)
		 SELECT suite, source, architecture, version, result, rated, release, opened_at, releases, insecure, '' FROM standings WHERE result <> 'waiting'`,
		`INSERT INTO published_counts (suite, day, rated, refused, insecure, n)
		 SELECT suite, (opened_at AT TIME ZONE 'UTC')::date, rated, false, insecure, count(*) FROM published_versions GROUP BY 1, 2, 3, 5`,
		`INSERT INTO invitations (rebuilder, opened_at, release) SELECT 'rebuilder-' || i, opened_at, id FROM of CROSS JOIN generate_series(1, 7) AS i`,
		`INSERT INTO invitations (rebuilder, opened_at, release) SELECT 'arm', opened_at, id FROM of WHERE architecture = 'arm64'`,
		`INSERT INTO invited_to SELECT DISTINCT rebuilder, suite, architecture FROM invitations JOIN listing ON id = release`,
		`INSERT INTO release_changes (release, state, at, progress)
		 SELECT id, state, opened_at, false FROM listing WHERE opened_at > now() - interval '30 days' ORDER BY opened_at`,
		`INSERT INTO release_counts (suite, day, state, n)
		 SELECT suite, (opened_at AT TIME ZONE 'UTC')::date, state, count(*) FROM of GROUP BY 1, 2, 3`,
		`INSERT INTO packages (release, suite, source, file, kind, package, version, architecture, result, sha256, opened_at, newest)
		 SELECT a.release, a.suite, a.source, a.name, 'deb', a.source, f.version, f.architecture, 'equal', a.sha256, f.opened_at, f.g > :n - :sources
		   FROM artifacts a JOIN of f ON f.id = a.release`,
		`VACUUM ANALYZE`, // otherwise autovacuum would start during the measurement
		`CHECKPOINT`,
	} {
		started := time.Now()
		_, err := conn.Exec(ctx, expandCounts(sql, n))
		testkit.Check(h.t, err)
		h.t.Logf("%6.1f s: %.60s", time.Since(started).Seconds(), sql)
	}
	syscall.Sync() // or the kernel writes these gigabytes while pages are measured
	// The dashboard shows the log as far as a signed checkpoint covers it.
	c := translog.Checkpoint{Origin: h.world.Log.Key.Name(), Size: int64(1000 + 2*n)}
	note, err := c.Sign(h.world.Log.Key)
	testkit.Check(h.t, err)
	root := attest.Digest(c.Root)
	_, err = conn.Exec(ctx, `INSERT INTO log_checkpoints (size, root, note) VALUES ($1, $2, $3)`, c.Size, root[:], note)
	testkit.Check(h.t, err)
}

// formStatements replaces the placeholder statements of releases with valid payloads,
// because the page of a release parses them. Doing this for all releases would take several
// more gigabytes.
func (h *fixture) formStatements(releases []attest.Digest) {
	h.t.Helper()
	b := &pgx.Batch{}
	b.Queue(`SET LOCAL session_replication_role = replica`)
	for _, release := range releases {
		for i := 1; i <= 7; i++ {
			r := attest.Rebuild{
				Release: release, Rebuilder: fmt.Sprint("rebuilder-", i), Outcome: attest.Built, Set: release,
				Isolation: attest.IsolationUID, Started: 1700000000, Finished: 1700000100,
			}
			if i == 7 {
				r.Outcome, r.Set, r.Source = attest.BuildFailed, attest.Digest{}, release
			}
			payload, err := r.Encode()
			testkit.Check(h.t, err)
			b.Queue(`UPDATE reprosign.statements SET payload = $3, digest = sha256($3) WHERE release = $1::bytea AND rebuilder = $2`, release[:], r.Rebuilder, payload)
		}
	}
	testkit.Check(h.t, pgx.BeginFunc(h.t.Context(), h.owner, func(tx pgx.Tx) error { return tx.SendBatch(h.t.Context(), b).Close() }))
}

// expandCounts replaces the placeholders :n and :sources in sql.
func expandCounts(sql string, n int) string {
	return strings.NewReplacer(":n", fmt.Sprint(n), ":sources", fmt.Sprint(sources)).Replace(sql)
}

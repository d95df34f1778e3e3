package store_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var appendOnly = []string{
	"policies", "claims", "openings", "withdrawals", "statements", "equivocations",
	"logged_equivocations", "artifact_sets", "rejections", "dead_letters", "decisions", "artifacts",
	"signatures", "signatures_made", "complaints", "log_leaves", "log_bodies", "log_entries", "log_checkpoints",
	"index_decisions", "index_signed", "index_exemptions", "exempt_names", "rollbacks", "read_indexes",
	"signing_approvals", "approved_decisions", "approved_signatures",
}

// refusedWith runs a statement and wants it refused with an SQLSTATE.
func refusedWith(t *testing.T, c interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}, code, sql string, args ...any,
) {
	t.Helper()
	_, err := c.Exec(t.Context(), sql, args...)
	wantRefused(t, err, code, sql)
}

func wantRefused(t *testing.T, err error, code, what string) {
	t.Helper()
	if refused, ok := errors.AsType[*pgconn.PgError](err); !ok || refused.Code != code {
		t.Errorf("%s\ngave %v, want SQLSTATE %s", what, err, code)
	}
}

const (
	insufficientPrivilege = "42501"
	restrictViolation     = "23001"
	checkViolation        = "23514"
	uniqueViolation       = "23505"
	foreignKeyViolation   = "23503"
)

func TestWhatIsSignedCanOnlyBeAddedTo(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	owner, role := w.connect(""), w.connect("reprosign_coordinator")
	for _, table := range appendOnly {
		var column string
		testkit.Check(t, owner.QueryRow(t.Context(), `SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum = 2`, table).Scan(&column))
		for _, sql := range []string{
			"UPDATE " + table + " SET " + column + " = " + column,
			"DELETE FROM " + table,
			"TRUNCATE " + table + " CASCADE",
		} {
			refusedWith(t, role, insufficientPrivilege, sql)
			refusedWith(t, owner, restrictViolation, sql)
		}
	}
	for _, table := range []string{"releases", "names", "signing_jobs", "log_state", "log_tiles", "evidence_bundles", "evidence_progress", "request_progress"} {
		refusedWith(t, role, insufficientPrivilege, "DELETE FROM "+table)
	}
}

func TestOnlyTheSignatureOfAnUnopenedRequestCanChange(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	owner, role := w.connect(""), w.connect("reprosign_coordinator")
	for _, table := range []string{"requests", "index_requests"} {
		refusedWith(t, role, insufficientPrivilege, "UPDATE "+table+" SET suite = 'other'")
		for _, sql := range []string{"DELETE FROM " + table, "TRUNCATE " + table + " CASCADE"} {
			refusedWith(t, role, insufficientPrivilege, sql)
			refusedWith(t, owner, restrictViolation, sql)
		}
	}
	s := w.submission("hello", "1.0", nil)
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	testkit.Check(t, err)
	const replace = "UPDATE requests SET envelope = $1"
	refusedWith(t, owner, restrictViolation, "UPDATE requests SET suite = 'other'")
	refusedWith(t, role, restrictViolation, replace, testkit.Must(w.submission("hello", "2.0", nil).Envelope.Encode()))

	signedAnew := testkit.Must(s.Request.Seal(p256(t, s.Request.Publisher)))
	_, err = role.Exec(t.Context(), replace, testkit.Must(signedAnew.Encode()))
	testkit.Check(t, err)

	testkit.Check(t, w.writer.Open(t.Context(), w.newRelease(s, rules{invited: operators("alpha"), threshold: 1})))
	refusedWith(t, role, restrictViolation, replace, testkit.Must(s.Envelope.Encode()))
}

// The backup of a separate database is made with the coordinator's role.
func TestTheCoordinatorMayReadEveryTableAndSequence(t *testing.T) {
	t.Parallel()
	var unreadable string
	testkit.Check(t, newFixture(t).connect("").QueryRow(t.Context(), `
		SELECT COALESCE(string_agg(relname, ', '), '') FROM pg_class
		 WHERE relnamespace = 'reprosign'::regnamespace AND relkind IN ('r', 'S')
		   AND NOT has_table_privilege('reprosign_coordinator', oid, 'SELECT')`).Scan(&unreadable))
	if unreadable != "" {
		t.Errorf("a backup would fail at %s", unreadable)
	}
}

func TestPublicFaceReachesNothingButItsViews(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	role := w.connect("reprosign_dashboard")
	for _, table := range append(appendOnly, "requests", "index_requests", "releases", "names", "embargoes", "request_progress", "request_files", "log_pending", "evidence_wanted", "evidence_progress", "schema_version", "explained_releases", "build_files", "build_pieces", "comparisons", "approval_progress") {
		refusedWith(t, role, insufficientPrivilege, "SELECT * FROM reprosign."+table)
	}
	for _, sql := range []string{
		"DELETE FROM public_face.policies", "INSERT INTO public_face.policies DEFAULT VALUES", "CREATE TABLE public_face.x ()",
		"CREATE TABLE reprosign.x ()",
	} {
		refusedWith(t, role, insufficientPrivilege, sql)
	}
}

func TestNoDigestOfAnUndecidedReleaseIsVisible(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b, other := build(t, "content", "hello.deb"), build(t, "other", "hello.deb")
	claim := &attest.Claim{Salt: attest.SHA256([]byte("salt")), Set: b.set}
	s := w.submission("hello", "1.0", claim)
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	testkit.Check(t, err)
	r := w.newRelease(s, rules{invited: operators("alpha", "beta", "gamma"), threshold: 2, retries: 1})
	testkit.Check(t, w.writer.Open(t.Context(), r))
	votes := []coordinator.Incoming{w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b), w.vote(r.ID, "gamma", b), w.vote(r.ID, "gamma", other)}
	w.ingest(votes...)
	secrets := []attest.Digest{b.set, other.set, b.artifacts[0].SHA256, claim.Salt}
	for _, v := range votes {
		secrets = append(secrets, v.Statement)
	}
	if open, err := w.writer.UnloggedEquivocations(t.Context(), 10); err != nil || len(open) != 0 {
		t.Errorf("%d equivocations may be logged under the embargo, %v", len(open), err)
	}
	assertHidden(t, w, "building", secrets)
	w.evaluate()
	u := w.claim(time.Minute)
	testkit.Check(t, w.writer.Postpone(t.Context(), r.ID, u[0].Fence, "the signer mentioned "+b.set.String(), time.Now()))
	assertHidden(t, w, "closed", secrets)
	w.decide(r.ID, fingerprint)
	assertHidden(t, w, "agreed, not logged", secrets)
	w.publish()
	shown := dump(t, w)
	for _, secret := range []attest.Digest{b.set, b.artifacts[0].SHA256, votes[0].Statement} {
		if !strings.Contains(shown, secret.String()) {
			t.Errorf("after the decision is logged %s is not shown", secret.Short())
		}
	}
	if strings.Contains(shown, claim.Salt.String()) {
		t.Error("the claim's salt is shown")
	}

	proofs, err := w.writer.UnloggedEquivocations(t.Context(), 10)
	testkit.Check(t, err)
	if len(proofs) != 1 || proofs[0].Operator != "op-gamma" {
		t.Fatalf("proofs to log: %+v", proofs)
	}
	entry := w.record(attest.RecordEquivocation, proofs[0].First, proofs[0].Second)
	testkit.Check(t, w.writer.LogEquivocation(t.Context(), proofs[0], entry))
	if err := w.writer.LogEquivocation(t.Context(), proofs[0], entry); !errors.Is(err, coordinator.ErrExists) {
		t.Errorf("logging it again: %v, want ErrExists", err)
	}
	if _, err := w.reader.Body(t.Context(), votes[3].Statement); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("body before its checkpoint: %v, want ErrNotFound", err)
	}
	w.publish()
	if _, err := w.reader.Body(t.Context(), votes[3].Statement); err != nil {
		t.Errorf("body of the equivocation: %v", err)
	}
}

func assertHidden(t *testing.T, w *fixture, when string, secrets []attest.Digest) {
	t.Helper()
	shown := dump(t, w)
	for _, s := range secrets {
		if strings.Contains(shown, s.String()) {
			t.Errorf("%s: digest %s is visible", when, s.Short())
		}
	}
}

// dump returns all that the dashboard's role can read, digests in hexadecimal.
func dump(t *testing.T, w *fixture) string {
	t.Helper()
	role := w.connect("reprosign_dashboard")
	var all strings.Builder
	rows, err := role.Query(t.Context(), `SELECT viewname FROM pg_views WHERE schemaname = 'public_face'`)
	testkit.Check(t, err)
	var views []string
	for rows.Next() {
		var v string
		testkit.Check(t, rows.Scan(&v))
		views = append(views, v)
	}
	testkit.Check(t, rows.Err())
	if len(views) < 10 {
		t.Fatalf("only %d views", len(views))
	}
	for _, v := range views {
		var text *string
		testkit.Check(t, role.QueryRow(t.Context(), `SELECT string_agg(v::text, E'\n') FROM public_face.`+v+` v`).Scan(&text))
		if text != nil {
			all.WriteString(*text)
		}
	}
	return all.String()
}

func TestStatesMoveOnlyForward(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	owner := w.connect("")
	refusedWith(t, owner, checkViolation, `UPDATE releases SET state = 'agreed' WHERE id = $1`, r.ID[:]) // no time, no set
	refusedWith(t, owner, restrictViolation, `UPDATE releases SET state = 'signed', decided_at = now(), logged_at = now(), signed_at = now() WHERE id = $1`, r.ID[:])
	refusedWith(t, owner, checkViolation, `UPDATE releases SET closed_at = now() WHERE id = $1`, r.ID[:])
	refusedWith(t, owner, restrictViolation, `UPDATE releases SET fence = fence - 1 WHERE id = $1`, r.ID[:])
	refusedWith(t, owner, restrictViolation, `UPDATE releases SET id = sha256(id) WHERE id = $1`, r.ID[:])
	_, err := owner.Exec(t.Context(), `UPDATE releases SET state = 'expired', ended_at = now(), due_at = NULL WHERE id = $1`, r.ID[:])
	testkit.Check(t, err)
	refusedWith(t, owner, restrictViolation, `UPDATE releases SET state = 'building', ended_at = NULL WHERE id = $1`, r.ID[:])
}

func TestDecidedFileNameKeepsItsContentAndSource(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.decide(r.ID)
	owner := w.connect("")
	refusedWith(t, owner, restrictViolation, `UPDATE names SET sha256 = sha256('x')`)
	refusedWith(t, owner, restrictViolation, `UPDATE names SET bound = false, held = false`)
	refusedWith(t, owner, restrictViolation, `DELETE FROM names`)
	refusedWith(t, owner, foreignKeyViolation, `
		INSERT INTO names (suite, name, sha256, source, release) SELECT suite, 'of nobody', sha256, source, sha256('unopened') FROM names`)
	refusedWith(t, owner, foreignKeyViolation, `
		INSERT INTO artifacts SELECT release, 1, suite, source, 'other', kind, size, sha256, sha512 FROM artifacts`)
	refusedWith(t, owner, foreignKeyViolation, `
		INSERT INTO artifacts SELECT sha256('undecided'), position, suite, source, name, kind, size, sha256, sha512 FROM artifacts`)
	_, err := owner.Exec(t.Context(), `
		INSERT INTO names (suite, name, sha256, source, release) SELECT suite, 'reserved', sha256, source, release FROM artifacts`)
	testkit.Check(t, err)
	refusedWith(t, owner, foreignKeyViolation, `UPDATE names SET release = sha256('unopened') WHERE name = 'reserved'`)
	refusedWith(t, owner, foreignKeyViolation, `
		INSERT INTO names (suite, name, sha256, source, release)
		SELECT suite, name, sha256, source, sha256('unopened') FROM names WHERE name = 'reserved'
		ON CONFLICT (suite, name) DO UPDATE SET release = excluded.release`)
	refusedWith(t, owner, foreignKeyViolation, `
		INSERT INTO artifacts SELECT release, 1, suite, source, 'reserved', kind, size, sha256, sha512 FROM artifacts`)

	for _, test := range []struct{ source, content, why string }{
		{"hello", "changed", "has other content in this suite already: make the recipe with --names versioned"},
		{"impostor", "content", "belongs to the source hello"},
	} {
		next := w.open(test.source, "2.0", rules{invited: operators("alpha", "beta"), threshold: 2})
		c := build(t, test.content, "hello.deb")
		w.ingest(w.vote(next.ID, "alpha", c), w.vote(next.ID, "beta", c))
		w.evaluate()
		release, err := w.writer.Release(t.Context(), next.ID)
		testkit.Check(t, err)
		if release.State != bus.StateConflict || !strings.Contains(release.Reason, test.why) {
			t.Errorf("%s with %s: %s, %q; want a conflict that says %q", test.source, test.content, release.State, release.Reason, test.why)
		}
	}
	same := w.open("hello", "1.0+same", rules{invited: operators("alpha", "beta"), threshold: 2})
	w.ingest(w.vote(same.ID, "alpha", b), w.vote(same.ID, "beta", b))
	w.decide(same.ID)
}

func TestReservedNameWaitsAndIsFreedWhenItsReleaseEnds(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	rule := rules{invited: operators("alpha", "beta"), threshold: 2}
	first, next := w.open("hello", "1.0", rule), w.open("hello", "1.1", rule)
	b, c := build(t, "content", "hello.deb"), build(t, "changed", "hello.deb")
	w.ingest(w.vote(first.ID, "alpha", b), w.vote(first.ID, "beta", b))
	w.evaluate()
	w.ingest(w.vote(next.ID, "alpha", c), w.vote(next.ID, "beta", c))
	w.evaluate()
	if r, err := w.writer.Release(t.Context(), next.ID); err != nil || r.Closed || r.State != bus.StateBuilding {
		t.Fatalf("release that wants a reserved name: %+v, %v; want it to wait", r, err)
	} else if !strings.Contains(r.Reason, "a file of the same name") || strings.Contains(r.Reason, "hello.deb") {
		t.Errorf("reason %q; want it without the name", r.Reason)
	}
	u := w.claim(time.Minute)
	testkit.Check(t, w.writer.Expire(t.Context(), first.ID, u[0].Fence, "expired", "", false))
	_, err := w.owner.Exec(t.Context(), `UPDATE releases SET due_at = now() WHERE id = $1`, next.ID[:])
	testkit.Check(t, err)
	w.decide(next.ID)
}

func TestLogAndJobsReferOnlyToWhatIsThere(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.decide(r.ID, fingerprint)
	w.publish()
	undecided := w.open("hello", "2.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	owner := w.connect("")
	const nowhere = "(SELECT max(id) + 1 FROM log_leaves)"
	refusedWith(t, owner, foreignKeyViolation, `INSERT INTO log_bodies (leaf, digest, envelope) SELECT `+nowhere+`, digest, envelope FROM log_bodies`)
	_, err := owner.CopyFrom(t.Context(), pgx.Identifier{"log_bodies"}, []string{"leaf", "digest", "envelope"},
		pgx.CopyFromRows([][]any{{int64(math.MaxInt64), r.ID[:], []byte("{}")}}))
	wantRefused(t, err, foreignKeyViolation, "COPY log_bodies")
	refusedWith(t, owner, foreignKeyViolation, `INSERT INTO log_pending (leaf, leaf_hash) VALUES (`+nowhere+`, sha256(''))`)
	refusedWith(t, owner, foreignKeyViolation, `UPDATE log_pending SET leaf = `+nowhere)
	refusedWith(t, owner, foreignKeyViolation, `INSERT INTO signing_jobs (release, certificate) VALUES ($1::bytea, $2)`, undecided.ID[:], fingerprint)
	refusedWith(t, owner, foreignKeyViolation, `UPDATE signing_jobs SET release = $1::bytea`, undecided.ID[:])
}

func TestWithdrawnReleaseTakesNoDecisionAndNoSignature(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		w := newFixture(t)
		r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2, retries: 3})
		b := build(t, "content", "hello.deb")
		w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
		w.evaluate()
		u := w.claim(time.Minute)[0]
		var job coordinator.Job
		if late {
			_, err := w.writer.Decide(t.Context(), []coordinator.Decision{w.decision(u, fingerprint)})
			testkit.Check(t, err)
			w.publish()
			job = w.jobs()[0]
		}
		x := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin", Release: r.ID, Reason: "wrong", At: attest.At(w.now())}
		e, err := x.Seal(ed(t, "admin"))
		testkit.Check(t, err)
		testkit.Check(t, w.writer.Withdraw(t.Context(), e.Digest(), x, e, w.record(attest.RecordWithdrawal, e)))
		if err := w.writer.Withdraw(t.Context(), e.Digest(), x, e, w.record(attest.RecordWithdrawal, e)); !errors.Is(err, coordinator.ErrExists) {
			t.Errorf("the same withdrawal again: %v, want ErrExists", err)
		}
		if got := w.state(r.ID); got != bus.StateWithdrawn {
			t.Fatalf("state %s, want withdrawn", got)
		}
		owner := w.connect("")
		if late {
			if err := w.writer.FinishJob(t.Context(), w.made(job)); !errors.Is(err, coordinator.ErrTooLate) {
				t.Errorf("signatures after the withdrawal: %v, want ErrTooLate", err)
			}
			refusedWith(t, owner, restrictViolation, `
				INSERT INTO signatures (sha512, certificate, kind, signature, release) SELECT sha512, $1, 'detached-binary', 'x', release FROM artifacts`, fingerprint)
		} else {
			refused, err := w.writer.Decide(t.Context(), []coordinator.Decision{w.decision(u)})
			if err != nil || len(refused) != 1 {
				t.Errorf("decision after the withdrawal: refused %v, %v", refused, err)
			}
			const decide = `
				INSERT INTO decisions (release, digest, set_digest, body, leaf, certificates)
				SELECT $1::bytea, $1::bytea, $2::bytea, digest, leaf, $3::text::text[] FROM log_bodies LIMIT 1`
			refusedWith(t, owner, restrictViolation, decide, r.ID[:], b.set[:], "{}")
			for _, certificates := range []string{
				"{none}", "{NULL}", "{" + fingerprint + ",NULL}", `{"` + fingerprint + " " + second + `"}`,
				// Whose first is at another place than [1].
				"{{none}}", "{{NULL}}", "{{" + fingerprint + ",NULL}}", "{{" + fingerprint + "},{none}}",
				"[0:0]={none}", "[2:2]={NULL}", "[0:1]={none," + fingerprint + "}",
			} {
				refusedWith(t, owner, checkViolation, decide, r.ID[:], b.set[:], certificates)
			}
			for _, certificates := range []string{"{" + fingerprint + "}", "{{" + fingerprint + "," + second + "}}", "[0:0]={" + fingerprint + "}"} {
				refusedWith(t, owner, restrictViolation, decide, r.ID[:], b.set[:], certificates) // for the withdrawal alone
			}
			refusedWith(t, owner, foreignKeyViolation, `
				INSERT INTO decisions (release, digest, set_digest, body, leaf, certificates)
				VALUES ($1::bytea, $1::bytea, $2::bytea, sha256('unlogged'), 1, '{}')`, r.ID[:], b.set[:])
		}
		if waiting, _, err := w.writer.Unopened(t.Context(), 10, 0); err != nil || len(waiting) != 0 {
			t.Errorf("%d attempts wait after the withdrawal, %v", len(waiting), err)
		}
		if d := w.ingest(w.vote(r.ID, "alpha", b)); d[0] != coordinator.Late && d[0] != coordinator.Counted {
			t.Errorf("statement after the withdrawal: %s", d[0])
		}
	}
}

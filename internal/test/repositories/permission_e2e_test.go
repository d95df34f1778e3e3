//go:build e2e

package repositories_test

import (
	"os"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAPermissionToGoBackIsServedFromItsLastSignatureUntilATheft(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	now := attest.At(time.Now())
	r := l.Rollback("main", now)
	r.Replaces = []attest.Digest{attest.SHA256(l.read(l.rebuilt("hello", 2).path))}
	first := evidencetest.Permit(t, l.Admins[:1], r)
	for what, e := range map[string]*attest.Envelope{
		"one admin":        first,
		"an unknown index": evidencetest.Permit(t, l.Admins, l.Rollback("other", now)),
		"a future time":    evidencetest.Permit(t, l.Admins, l.Rollback("main", now.Add(2*time.Hour))),
		"a past end":       evidencetest.Permit(t, l.Admins, l.Rollback("main", now.Add(-2*time.Hour))),
	} {
		if err := l.PublisherConn.SubmitApproval(t.Context(), e); bus.KindOf(err) != bus.KindDenied {
			t.Errorf("%s: got %v, want a refusal", what, err)
		}
	}

	l.must(os.WriteFile(l.in("r.json"), testkit.Must(first.Encode()), 0o600))
	l.shell(failure.OK, "mkdir away && cp bob.pem away && cd away && env -i ../reprosign countersign ../r.json --key bob.pem",
		"index main", "hello 1.0 for amd64", r.Replaces[0].String(), r.Until.String(), r.Reason, "not submitted")
	l.wantPermissions(0)
	for range 2 {
		l.shell(failure.OK, "reprosign countersign r.json", "in place of hello", "finish the rollback")
		l.wantPermissions(1)
	}
	l.WantLogged(t, first.Digest())
	if notices := testkit.Must(l.PublisherConn.Notices(t.Context(), []string{r.Suite}, 0)); len(notices) > 0 {
		t.Errorf("installed verifiers would get %+v", notices)
	}
	stolen := l.Admins[1].VerifierKey
	l.shell(failure.OK, "reprosign list --rests-on admin:"+stolen.Name(), "rollback in index main")
	l.shell(failure.Usage, "reprosign withdraw "+first.Digest().String()+" --reason wrong --as admin --key alice.pem", "cannot be withdrawn")

	l.replaceSecondAdmin("carol")
	l.wantPermissions(1)
	for _, declared := range [][]policy.Stolen{{{Key: stolen}}, nil} {
		l.enactPolicy(func(p *policy.Policy) { p.Stolen = declared })
		l.wantPermissions(0)
	}
	if err := l.PublisherConn.SubmitApproval(t.Context(), evidencetest.Permit(t, l.Admins, r)); bus.KindOf(err) != bus.KindConflict {
		t.Errorf("the void statement with new signatures: got %v, want a conflict", err)
	}
	l.must(l.PublisherConn.SubmitApproval(t.Context(), evidencetest.Permit(t, l.Admins, l.Rollback("main", now+1))))
	l.wantPermissions(1)
}

func (l *repoFixture) wantPermissions(want int) {
	l.t.Helper()
	got, err := l.PublisherConn.Rollbacks(l.t.Context(), bus.IndexName{Suite: evidencetest.Suite, Index: "main"})
	l.must(err)
	if len(got) != want {
		l.t.Fatalf("%d permissions to go back, want %d", len(got), want)
	}
}

// replaceSecondAdmin brings in a new admin, whose key is in NAME.pem.
func (l *repoFixture) replaceSecondAdmin(name string) {
	key := evidencetest.Ed25519Key(l.t, "admin", name)
	l.must(config.WriteKey(l.in(name+".pem"), evidencetest.Ed25519("admin "+name)))
	l.Admins = append(l.Admins, key)
	l.enactPolicy(func(p *policy.Policy) { p.Admins.Keys[1] = key.VerifierKey })
	l.Admins = append(l.Admins[:1], key)
}

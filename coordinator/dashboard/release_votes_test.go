package dashboard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestEveryVoteOfAConflictCanBeChecked(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	path := "/api/v1/releases/" + n.ID.String() + "/votes"
	for i := range rebuilders - 1 {
		h.vote(n.ID, i, build(t, fmt.Sprint(i), "hello_1.0_amd64.deb"))
	}
	h.report(n.ID, 3, attest.BuildFailed)
	if a := h.get(path); a.status != 404 {
		t.Fatalf("before the release ended: status %d", a.status)
	}
	h.evaluate()
	v, err := evidence.ParseVotes([]byte(strings.TrimSpace(h.page(path))))
	testkit.Check(t, err)
	trust := evidence.Trust{Policy: h.world.Envelope}
	votes, err := v.Verify(trust)
	testkit.Check(t, err)
	built := map[attest.Digest]bool{}
	for _, vote := range votes {
		if vote.Outcome == attest.Built {
			built[vote.Artifacts[0].SHA256] = true
		}
		if vote.Operator == "" {
			t.Errorf("%s has no operator", vote.Rebuilder)
		}
	}
	if len(votes) != rebuilders || len(built) != rebuilders-1 {
		t.Errorf("%d statements about %d different files", len(votes), len(built))
	}
	spoilt := map[string]func(v *evidence.Votes){
		"a changed statement":     func(v *evidence.Votes) { v.Statements[0].Payload = v.Statements[1].Payload },
		"a missing artifact list": func(v *evidence.Votes) { v.Sets = v.Sets[1:] },
		"another release": func(v *evidence.Votes) {
			other := h.open("age", "1.0")
			v.Opening = other.Envelope
		},
	}
	for what, spoil := range spoilt {
		v, err := evidence.ParseVotes([]byte(strings.TrimSpace(h.page(path))))
		testkit.Check(t, err)
		spoil(v)
		if _, err := v.Verify(trust); err == nil {
			t.Errorf("%s is accepted", what)
		}
	}
}

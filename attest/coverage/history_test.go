package coverage_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

// judgeWith returns the result for the next index with log as its history.
func (r *repository) judgeWith(t *testing.T, log coverage.History, packages ...evidencetest.Package) coverage.Result {
	t.Helper()
	_, now := buildListing(t, packages...)
	newest, _ := r.follower.Newest(evidencetest.Suite, "main")
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, At: r.now, Previous: newest.Statement}
	return coverage.Judge(log, q, now, r.lastDecided)
}

func TestALogThatKnowsNoStopsCountsNoDecisionThatAThiefMayHaveMade(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"))
	r.nextPolicy(t, func(*policy.Policy) {})
	if got := r.judgeWith(t, r.follower, hello("1")); got.Refused != 0 {
		t.Fatalf("before the theft: %v", got.Problems)
	}
	r.stealFirstAdmin(t)
	got := r.judgeWith(t, r.follower, hello("1"))
	if got.Refused != 1 {
		t.Fatalf("after the theft: %+v, want a refusal", got)
	}
	if !strings.Contains(got.Problems[0].Why, "stolen key") {
		t.Errorf("the reason is %q", got.Problems[0].Why)
	}
}

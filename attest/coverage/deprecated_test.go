package coverage_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestEvaluateWorksWithAnyLogOfAReleasedProgram(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	r.decide(t, hello("1"), hello("2"), hello("3"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("2"))
	q := coverage.Question{Suite: evidencetest.Suite, Index: r.rules, At: r.now}
	_, old := buildListing(t, hello("1"))
	_, newer := buildListing(t, hello("3"))
	for _, log := range []coverage.Log{r.follower, struct{ coverage.Log }{r.follower}} {
		if got := coverage.Evaluate(log, q, old, r.lastDecided); got.Refused != 1 {
			t.Errorf("%T, a replaced version: %+v", log, got)
		}
		if got := coverage.Evaluate(log, q, newer, r.lastDecided); got.Counts.Covered != 1 || len(got.Barred) != 1 {
			t.Errorf("%T, a new version: %+v", log, got)
		}
	}
}

package coverage_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// A verdict has no codes, so publish and rollback depend on the words of these refusals.
func TestAPublisherRecognizesOlderAndWithdrawnPackagesInAVerdict(t *testing.T) {
	t.Parallel()
	r := newRepository(t, attest.IndexAll)
	bad := r.decide(t, hello("1"), hello("2"), hello("3"), hello("4"))
	r.wantSigned(t, hello("1"))
	r.wantSigned(t, hello("3"))
	r.Withdraw(t, bad.ID)
	r.follow(t)
	for _, c := range []struct {
		what, version        string
		isOlder, isWithdrawn bool
	}{
		{what: "replaced", version: "1", isOlder: true},
		{what: "lower", version: "2", isOlder: true},
		{what: "withdrawn", version: "4", isWithdrawn: true},
		{what: "never rebuilt", version: "5"},
	} {
		problems := r.publish(t, hello(c.version)).Problems
		if len(problems) != 1 {
			t.Fatalf("%s: the problems are %v, want one", c.what, problems)
		}
		wantRecognized(t, reason.OlderPackage, problems[0], c.isOlder)
		wantRecognized(t, reason.WithdrawnPackage, problems[0], c.isWithdrawn)
	}
}

func wantRecognized(t *testing.T, recognize func(line string) (string, bool), p coverage.Problem, want bool) {
	t.Helper()
	file, got := recognize(p.String())
	if got != want {
		t.Errorf("%q is recognized: %t, want %t", p, got, want)
	}
	if got && file != p.File {
		t.Errorf("%q is taken to be about %q", p, file)
	}
}

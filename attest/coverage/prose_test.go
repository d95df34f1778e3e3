package coverage_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/verdict"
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
		what, version string
		want          verdict.Kind
	}{
		{what: "replaced", version: "1", want: verdict.Older},
		{what: "lower", version: "2", want: verdict.Older},
		{what: "withdrawn", version: "4", want: verdict.Withdrawn},
		{what: "never rebuilt", version: "5", want: verdict.Undecided},
	} {
		message := verdict.Of(attest.IndexAll, r.publish(t, hello(c.version))).Message()
		problems := verdict.Parse(&message).Problems
		if len(problems) != 1 {
			t.Fatalf("%s: the problems are %v, want one", c.what, problems)
		}
		if got := problems[0].Kind; got != c.want {
			t.Errorf("%s: %q has the kind %d, want %d", c.what, problems[0], got, c.want)
		}
	}
}

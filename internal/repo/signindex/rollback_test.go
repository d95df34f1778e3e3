package signindex

import (
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
)

func TestARollbackWaitsOnlyForTheVersionsOfTheAwaitedFiles(t *testing.T) {
	t.Parallel()
	const older = ": its version 1 is lower than 2, which was listed before"
	const fallback = ": machines would fall back to it from version 2 for x86_64, which was listed before"
	q := &Request{Origin: &Origin{IsRollback: true, Awaited: []string{"a.deb"}}}
	for _, c := range []struct {
		problems []string
		want     bool
	}{
		{[]string{"pool/a.deb" + older}, true},
		{[]string{"pool/a.deb" + older, "pool/b.deb" + older}, false},
		{[]string{"pool/a.deb: it was withdrawn by alice"}, false},
		{[]string{"pool/a.deb" + fallback}, true},
		{[]string{"pool/b.deb" + fallback}, false},
		{nil, false},
	} {
		status := &bus.IndexStatus{Verdict: &bus.IndexVerdict{Refused: len(c.problems), Problems: c.problems}}
		if got := q.awaitsAdmins(status); got != c.want {
			t.Errorf("it waits for %q: %t, want %t", c.problems, got, c.want)
		}
	}
}

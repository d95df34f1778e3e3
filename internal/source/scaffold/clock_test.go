package scaffold_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/source/scaffold"
)

func TestTheDateOfABuildIsFoundUnlessItIsTheCommits(t *testing.T) {
	t.Parallel()
	finished := time.Date(2020, 3, 4, 12, 30, 40, 0, time.UTC).In(time.FixedZone("", 3600))
	for _, c := range []struct {
		text string
		age  time.Duration
		want string
	}{
		{"POT-Creation-Date: 2020-03-04 12:30+0000", time.Minute, `"a/b" in a.tgz`},
		{"POT-Creation-Date: 2020-03-04 12:30+0000", time.Second, ""},
		{"released on 2020-03-04", 20 * time.Hour, ""},
		{"compiled on Mar  4 2020", 100 * time.Hour, "Mar  4 2020"},
	} {
		built := packedAs(t, "a.tgz", files{"a/b": c.text})
		expectFinding(t, scaffold.InspectDates(built, "a.tgz", finished.Add(-c.age), finished), c.want)
	}
}

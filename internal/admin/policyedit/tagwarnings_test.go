package policyedit

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAdminsAreWarnedIfAnIndexCountsSuitesWithDifferentTagRules(t *testing.T) {
	t.Parallel()
	keys := testkit.Must(gitsource.ReadKeys(gitsourcetest.NewSSHKey(t).Public))
	rules := []policy.TagRule{{Source: "widget", Keys: keys}}
	for name, c := range map[string]struct {
		owner int
		also  []string
		want  int
	}{
		"the index belongs to the strict suite": {0, []string{"open"}, 1},
		"the index belongs to the open suite":   {2, []string{"strict"}, 1},
		"the index belongs to a third suite":    {1, []string{"strict", "open"}, 2},
		"both suites have the rule":             {0, []string{"twin"}, 0},
		"the index counts only its own suite":   {2, nil, 0},
	} {
		p := policy.Policy{Suites: []policy.Suite{{Name: "strict", Tags: rules}, {Name: "twin", Tags: rules}, {Name: "open"}}}
		p.Suites[c.owner].Indexes = []policy.Index{{Name: "apt", Also: c.also}}
		said := strings.Join(tagWarnings(&p, 0), "\n")
		if got := strings.Count(said, "counts the decisions of suite"); got != c.want {
			t.Errorf("%s: got %d warnings, want %d:\n%s", name, got, c.want, said)
		}
	}
}

package rebuilder

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestABuildIsKeptUnlessThePolicyMightRefuseIt(t *testing.T) {
	t.Parallel()
	tagRule := func(source string) []policy.TagRule {
		return []policy.TagRule{{Source: source, Keys: []policy.TagKey{{SSH: "key"}}}}
	}
	archives := func(keys ...string) []policy.Archive { return []policy.Archive{{Name: "core", Keys: keys}} }
	for name, c := range map[string]struct {
		change func(*job)
		kept   bool
	}{
		"a further key":                   {func(j *job) { j.archives = archives("A", "B", "C") }, true},
		"a further archive":               {func(j *job) { j.archives = append(j.archives, policy.Archive{Name: "extra"}) }, true},
		"a tag key of another source":     {func(j *job) { j.suite.Tags = tagRule("other") }, true},
		"no archive, and no environment":  {func(j *job) { j.archives, j.request.Recipe.Sources = nil, nil }, true},
		"a removed key":                   {func(j *job) { j.archives = archives("A") }, false},
		"a removed archive":               {func(j *job) { j.archives = nil }, false},
		"another release of the archive":  {func(j *job) { j.archives[0].Release = "testing" }, false},
		"a tag key of the source":         {func(j *job) { j.suite.Tags = tagRule("hello") }, false},
		"a requirement of more isolation": {func(j *job) { j.suite.MinIsolation = attest.IsolationBwrap }, false},
	} {
		before := buildTerms{&policy.Suite{MinIsolation: attest.IsolationUID}, archives("A", "B")}
		j := &job{suite: &policy.Suite{MinIsolation: attest.IsolationUID}, archives: archives("A", "B")}
		j.request = attest.Request{Source: "hello", Recipe: attest.Recipe{Sources: []attest.Source{{Name: buildenv.SourceName}}}}
		c.change(j)
		if err := before.checkStillValidFor(j); (err == nil) != c.kept {
			t.Errorf("%s: got %v, want kept %t", name, err, c.kept)
		}
	}
}

//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EOtherRulesGiveAFileNoSecondContent(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Backends = []string{"command", "git"} }})
	for _, step := range []struct {
		version, rules, name, content string
		want                          bus.State
	}{
		{"1.0", "2", "hello@1.0@amd64@tool.bin", "first", bus.StateSigned},
		{"1.0", "1", "tool.bin", "second", bus.StateConflict},
		{"1.0", "1", "tool.bin", "first", bus.StateSigned},

		{"2.0", "1", "other.bin", "first", bus.StateSigned},
		{"2.0", "2", "hello@2.0@amd64@other.bin", "second", bus.StateConflict},
		{"2.0.0", "2", "hello@2.0.0@amd64@other.bin", "second", bus.StateConflict},
		// An unchanged file belongs to each version that has it.
		{"2.1", "1", "other.bin", "first", bus.StateSigned},
		{"2.1", "2", "hello@2.1@amd64@other.bin", "second", bus.StateConflict},
		{"2.2", "2", "hello@2.2@amd64@other.bin", "second", bus.StateSigned},
		{"2.2", "1", "other.bin", "first", bus.StateConflict},
	} {
		q := h.Request(t, step.version, nil)
		r, err := attest.ParseRequest(q.Request.Payload)
		testkit.Check(t, err)
		from := evidencetest.Git()
		from.Image = ""
		r.Recipe = evidencetest.GitRecipe(from)
		r.Recipe.Sources[0].URLs = []string{"file:///hello.pack"}
		r.Recipe.Parameters["rules"] = step.rules
		r.Recipe.Parameters["comment"] = step.content
		q.Request, err = r.Seal(h.Publisher)
		testkit.Check(t, err)

		b := harness.Build(t, "", step.content, "file")
		b.Artifacts[0].Name = step.name
		release := h.Submit(t, q)
		h.VoteAll(t, release, b)
		s := h.AwaitState(t, release, step.want)
		if step.want == bus.StateConflict && !strings.Contains(s.Reason, "has other content in this suite already, under the name") {
			t.Errorf("%s of %s is in conflict for another reason: %s", step.name, step.version, s.Reason)
		}
	}
}

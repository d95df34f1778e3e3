package rebuilder_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// The publisher's program checks the tag too, but a publisher may use another program.
func TestAnAgentItselfAppliesThePolicysRulesForTags(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(p *policy.Policy) {
		p.Suites[0].Backends = []string{attest.GitBackend}
		p.Suites[0].Tags = []policy.TagRule{evidencetest.TagRule("thing", "ann")}
	})
	r := gitsourcetest.New(t, map[string]string{project.FileName: "command: echo x >thing-1.3.tar.gz\noutputs: thing-*"})
	r.Tag("v1.3")
	dir := t.TempDir()
	src, err := gitsource.Fetch(t.Context(), gitsource.Target{Dir: r.Dir, Tag: "v1.3"}, dir, gitsource.Options{Select: project.Selector("")})
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	plan, err := project.NewPlan(t.Context(), src, project.Options{Source: "thing"})
	if err != nil {
		t.Fatal(err)
	}
	p := h.newAgent(t)
	p.Backends = append(p.Backends, backend.Git(backend.GitConfig{Fetcher: backend.Fetcher{
		Open: func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
			return os.Open(filepath.Join(dir, s.Name))
		},
	}}))
	p.start(t)
	for source, cause := range map[string]string{"thing": "not signed", "other": "is reserved"} {
		o := h.sendNew(t, func(o *testTask) {
			o.request.Source, o.request.Version, o.request.Recipe = source, plan.Version, plan.Recipe
		})
		if said := h.statement(t, o); said.Outcome != attest.BuildFailed || !strings.Contains(said.Environment[attest.EnvironmentFound], cause) {
			t.Errorf("%s: %s, %v; want a refusal with …%s…", source, said.Outcome, said.Environment, cause)
		}
	}
}

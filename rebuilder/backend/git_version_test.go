package backend_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestATagsSuffixIsDroppedAsTheRefusalAdvises(t *testing.T) {
	t.Parallel()
	const tag = "1.0-RELEASE"
	const buildFile = "command: echo >hello-1.0.txt\noutputs: [hello-$REPROSIGN_VERSION.txt]\n"
	r := gitsourcetest.New(t, map[string]string{project.FileName: buildFile})
	r.Tag(tag)
	g := planOf(t, r, tag, project.Options{})
	refusal := newFixture(t).run(g.backend(), g.job()).Err
	for _, advice := range []string{"--version 1.0", "tag_suffix: -RELEASE"} {
		if refusal == nil || !strings.Contains(refusal.Error(), advice) {
			t.Errorf("got %v, want the advice %s", refusal, advice)
		}
	}

	g = planOf(t, r, tag, project.Options{Version: "1.0"})
	newFixture(t).built(g.backend(), g.job())

	r.Commit(map[string]string{project.FileName: buildFile + "tag_suffix: -RELEASE"})
	r.Git("tag", "--force", tag)
	g = planOf(t, r, tag, project.Options{})
	newFixture(t).built(g.backend(), g.job())
}

func TestASignedTagHasOnlyTheVersionThatItsTreeGivesIt(t *testing.T) {
	t.Parallel()
	key := gitsourcetest.NewSSHKey(t)
	for _, c := range []struct{ buildFile, meant, other string }{
		{"", "1.0-final", "1.0"},
		{"tag_suffix: -final", "1.0", "1.0-final"},
		{"tag_suffix: -RELEASE", "1.0-final", "1.0"},
	} {
		r := gitsourcetest.New(t, map[string]string{project.FileName: c.buildFile})
		r.SignTag("v1.0-final", key)
		g := planOf(t, r, "v1.0-final", project.Options{})
		job := g.job()
		job.TagKeys = testkit.Must(gitsource.ReadKeys(key.Public))
		if job.Version != c.meant {
			t.Errorf("%q: version %s, want %s", c.buildFile, job.Version, c.meant)
		}
		newFixture(t).built(g.backend(), job)

		job.Version = c.other
		wantRefusal(t, newFixture(t).run(g.backend(), job), "the signed tag has the version")
		job.Recipe.Parameters[project.ParamRules] = "2"
		wantRefusal(t, newFixture(t).run(g.backend(), job), "the signed tag has the version")
	}
}

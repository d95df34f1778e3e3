//go:build e2e

package backend_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// printing is a build file that releases what a command prints.
func printing(command string) string {
	return "outputs: [hello-1.2.txt]\ncommand: |\n  (" + command + ") | tee hello-1.2.txt\n"
}

func wantPrinted(t *testing.T, g tagged, job backend.Job, want string) {
	t.Helper()
	artifacts := newFixture(t).built(g.backend(), job).Artifacts
	if last := artifacts[len(artifacts)-1]; last.SHA256 != attest.SHA256([]byte(want)) {
		t.Errorf("built %v, want a file with %q", artifacts, want)
	}
}

func TestE2EABuildThatMissesEarlierFilesGetsNoVote(t *testing.T) {
	t.Parallel()
	file := printing("git rev-list --count HEAD -- README 2>/dev/null")
	r := gitsourcetest.New(t, map[string]string{"README": ""})
	r.Commit(map[string]string{project.FileName: file})
	r.Commit(nil)
	r.Tag("v1.2")
	g := planOf(t, r, "v1.2", project.Options{})
	wantRefusal(t, newFixture(t).run(g.backend(), g.job()), "requires history: full")

	r.Commit(map[string]string{project.FileName: file + "history: false"})
	r.Tag("v1.2")
	g = planOf(t, r, "v1.2", project.Options{})
	wantPrinted(t, g, g.job(), "1\n")
}

func TestE2EAFullHistoryHasTheFilesOfEarlierCommits(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, map[string]string{"README": "first\n"})
	r.Commit(map[string]string{"README": "second\n"})
	r.Commit(map[string]string{project.FileName: printing("git log --numstat --format= -- README") + "history: full"})
	r.Tag("v1.2")
	g := planOf(t, r, "v1.2", project.Options{})
	wantPrinted(t, g, g.job(), "1\t1\tREADME\n1\t0\tREADME\n")
}

func TestE2EWithTagKeysUnsignedTagsCarryNoText(t *testing.T) {
	t.Parallel()
	key := gitsourcetest.NewSSHKey(t)
	r := gitsourcetest.New(t, map[string]string{project.FileName: printing("git tag --format='%(tag) %(taggername) %(subject)'")})
	r.SignTag("first", key)
	for _, name := range []string{"v1.0rc1", "v1.1-see-example.org", "example.org/v1.1"} {
		r.Tag(name)
	}
	r.Commit(nil)
	r.SignTag("v1.2", key)
	g := planOf(t, r, "v1.2", project.Options{})
	job := g.job()
	job.TagKeys = testkit.Must(gitsource.ReadKeys(key.Public))
	wantPrinted(t, g, job, "first Developer Release first\nv1.0rc1 unknown \nv1.2 Developer Release v1.2\n")
}

func TestE2EWithTagKeysTheTreeChoosesTheDirectory(t *testing.T) {
	t.Parallel()
	key := gitsourcetest.NewSSHKey(t)
	r := gitsourcetest.New(t, map[string]string{
		project.FileName:                "subdirectories: {Hello: tools/cli/}",
		".gitattributes":                "VERSION export-subst\n.reprosign.yaml export-ignore\n",
		"tools/cli/VERSION":             "$Format:%(describe)$\n",
		"tools/cli/" + project.FileName: printing(`tar -xvzOf "$REPROSIGN_OUT"/*.gz 2>&1; git status --short --untracked-files=no`) + "tarball: true",
		"examples/" + project.FileName:  "name: hello",
	})
	r.SignTag("v1.2", key)
	r.SignTag("tools/cli/v1.2", key)
	request := func(source, tag, dir string) (tagged, backend.Job) {
		g := planOfTarget(t, gitsource.Target{Dir: r.Dir, Tag: tag, Subdirectory: dir}, project.Options{Source: source})
		job := g.job()
		job.TagKeys = testkit.Must(gitsource.ReadKeys(key.Public))
		return g, job
	}
	g, job := request("hello", "tools/cli/v1.2", "tools/cli")
	wantPrinted(t, g, job, "hello-1.2/\nhello-1.2/VERSION\ntools/cli/v1.2\n")

	g, job = request("hello", "v1.2", "")
	wantRefusal(t, newFixture(t).run(g.backend(), job), "says that hello is in")
	for dir, cause := range map[string]string{"examples": "says that hello is in", "../x": "not the path", "x": "has no directory"} {
		job.Recipe.Parameters[project.ParamSubdirectory] = dir
		wantRefusal(t, newFixture(t).run(g.backend(), job), cause)
	}
	g, job = request("other", "v1.2", "tools")
	wantRefusal(t, newFixture(t).run(g.backend(), job), "does not say that other is in")
}

func TestE2EALinkThatLeavesTheTreeIsRefusedOnlyWhereItIsFollowed(t *testing.T) {
	t.Parallel()
	outside := filepath.Join(t.TempDir(), "file")
	testkit.Check(t, os.WriteFile(outside, nil, 0o600))
	withLink := func(name string, files map[string]string) *gitsourcetest.Repository {
		r := gitsourcetest.New(t, files)
		testkit.Check(t, os.Symlink(outside, filepath.Join(r.Dir, name)))
		r.Commit(nil)
		r.Tag("v1.2")
		return r
	}
	g := planOf(t, withLink("link", map[string]string{project.FileName: printing("readlink link") + "tarball: true"}), "v1.2", project.Options{})
	wantPrinted(t, g, g.job(), outside+"\n")
	g = planOf(t, withLink("link", map[string]string{project.FileName: "command: ls\noutputs: [link]"}), "v1.2", project.Options{})
	wantRefusal(t, newFixture(t).run(g.backend(), g.job()), "leaves the checkout")

	for _, name := range []string{project.FileName, "main.go"} {
		target := gitsource.Target{Dir: withLink(name, map[string]string{"go.mod": "module hello"}).Dir}
		_, err := recipe.FromGit(t.Context(), target, t.TempDir(), recipe.GitOptions{})
		if err == nil || !strings.Contains(err.Error(), "leaves the tree") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

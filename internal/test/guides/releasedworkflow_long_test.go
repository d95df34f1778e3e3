//go:build long

package guides_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The project keeps the workflow, the directory keyring and the secret that the released version gave it.
func TestLongTheQuickStartWorkflowOfAReleasedVersionPublishesAndRollsBack(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "runner")
	server := g.Machines["one"]
	harness.QuickStartOf("bdad4b2e").StartRenewed(t, server)
	ci := newCIRunner(t, g.Machines["runner"], "widget")
	ci.useHostTools(t)
	ci.secrets["release/PUBLISHER_SECRET"] = strings.TrimSpace(server.Run(t, "cat secret.txt"))
	const installationPage = "git -C widget rev-parse gh-pages:packages/install"
	recordedPage := ci.Run(t, installationPage)

	ci.Run(t, "git -C widget commit -q --allow-empty -m Next\ngit -C widget tag --sign -m Next v1.3.0")
	ci.runCopiedWorkflow(t, "v1.3.0")
	harness.Expect(t, ci.Run(t, "ls uploads/github"), "widget_1.3.0_all.deb\n", "widget-keyring_1.3.0_all.deb\n", "widget-1.3.0-1.noarch.rpm\n")
	const remote = " 'git+https://github.com/example/widget#gh-pages:packages' "
	server.Run(t, "./object-store download"+remote+"repo")
	harness.WantWidgetVersions(t, server, "repo", "1.0.0 1.1.0 1.3.0")

	server.Run(t, "reprosign rollback widget --dir repo --reason 'crashes at start'")
	server.Run(t, "./object-store upload repo"+remote)
	server.Run(t, "./object-store download"+remote+"rolled-back")
	harness.WantWidgetVersions(t, server, "rolled-back", "1.0.0 1.1.0")

	if ci.Run(t, installationPage) != recordedPage {
		t.Error("the installation page has changed")
	}
}

// runCopiedWorkflow runs the project's own copy of the release workflow for a tag.
func (c *ciService) runCopiedWorkflow(t *testing.T, tag string) {
	t.Helper()
	copied := filepath.Join(c.home, c.project, ".github/workflows/reprosign.yml")
	file := testkit.Must(filepath.Rel(testkit.Path("deploy/ci"), copied)) // github looks for its file there
	printed, err := c.Command(c.github(t, file, "refs/tags/"+tag, c.commitOf(t, tag), nil)).CombinedOutput()
	if err != nil {
		t.Fatalf("the workflow has failed: %v\n%s\n%s", err, printed, c.Guide.LogTails())
	}
}

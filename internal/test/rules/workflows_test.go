package rules_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const exampleChangelog = `# Changelog

## v0.3.10

Later.

## v0.3.1 (commit 75a34a1)

### Upgrading

- Read [the steps](manual/upgrade.md#steps), [the formats](#formats)
  and [a standard](https://example.org/standard).
- Run:
  ~~~
  first
  second
  ~~~

## v0.3.0

Earlier.
`

// releaseNotes runs .ci/notes in a tree whose changelog is exampleChangelog.
func releaseNotes(t *testing.T, tag string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, os.CopyFS(filepath.Join(dir, ".ci"), os.DirFS(testkit.Path(".ci"))))
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "CHANGELOG.md"), []byte(withBackquotes(exampleChangelog)), 0o600))
	said, err := exec.CommandContext(t.Context(), "bash", filepath.Join(dir, ".ci/notes"), tag).CombinedOutput()
	return string(said), err
}

func withBackquotes(text string) string { return strings.ReplaceAll(text, "~", "`") }

func TestReleaseNotesAreTheVersionsSectionWithLinksToTheTag(t *testing.T) {
	const want = `
### Upgrading

- Read [the steps](FILES/manual/upgrade.md#steps), [the formats](FILES/CHANGELOG.md#formats) and [a standard](https://example.org/standard).
- Run:
  ~~~
  first
  second
  ~~~

The downloads are not signed. [Install](FILES/docs/start/install.md) says which file you need, and how to check it.
`
	for _, tag := range []string{"v0.3.1", "v0.3.1-rc.1"} {
		got, err := releaseNotes(t, tag)
		testkit.Check(t, err)
		got = strings.ReplaceAll(got, "https://github.com/reprosign/reprosign/blob/"+tag, "FILES")
		if diff := cmp.Diff(withBackquotes(want), got); diff != "" {
			t.Errorf("the notes of %s (-want +got):\n%s", tag, diff)
		}
	}
}

func TestATagWithoutASectionInTheChangelogGetsNoReleaseNotes(t *testing.T) {
	said, err := releaseNotes(t, "v0.4.0")
	if err == nil {
		t.Error("the script succeeded")
	}
	if !strings.Contains(said, `no section "## v0.4.0"`) {
		t.Errorf("got %q, want the missing heading", said)
	}
}

// publish runs the step that creates a release, after a shell script has changed the downloads.
// It returns the arguments of gh.
func publish(t *testing.T, tag, change string) (string, error) {
	t.Helper()
	const downloads = `mkdir -p dist/image
(cd dist && touch a.deb image.tar image/index.json && sha256sum a.deb image.tar >SHA256SUMS)
gh() { echo "gh $*"; }
`
	workflow := testkit.Must(yamlnode.Parse(string(testkit.Must(os.ReadFile(testkit.Path(".github/workflows/release.yml"))))))
	steps := workflow.Get("jobs").Get("publish-downloads").Get("steps").Items()
	bash := exec.CommandContext(t.Context(), "bash", "-ec", downloads+change+"\n"+steps[len(steps)-1].Text("run"))
	bash.Dir = t.TempDir()
	bash.Env = append(os.Environ(), "GITHUB_REF_NAME="+tag)
	said, err := bash.CombinedOutput()
	_, arguments, _ := strings.Cut(string(said), "gh ")
	return strings.TrimSpace(arguments), err
}

func TestTheReleaseWorkflowPublishesTheListedFilesAndMarksCandidates(t *testing.T) {
	for tag, want := range map[string]string{
		"v0.3.0":      "--prerelease=false -- v0.3.0 SHA256SUMS a.deb image.tar",
		"v0.3.0-rc.1": "--prerelease=true -- v0.3.0-rc.1 SHA256SUMS a.deb image.tar",
	} {
		got, err := publish(t, tag, "")
		testkit.Check(t, err)
		if !strings.HasSuffix(got, want) {
			t.Errorf("gh got %q, want it to end with %q", got, want)
		}
	}
}

func TestTheReleaseWorkflowPublishesNothingIfAFileDiffersFromItsChecksum(t *testing.T) {
	got, err := publish(t, "v0.3.0", "echo changed >dist/a.deb")
	if err == nil {
		t.Error("the step succeeded")
	}
	if got != "" {
		t.Errorf("gh was called with %q", got)
	}
}

func TestTheWeeklyWorkflowRunsEveryPartOfTheLongTests(t *testing.T) {
	said, err := exec.CommandContext(t.Context(), testkit.Path(".ci/long"), "unknown").CombinedOutput()
	if err == nil {
		t.Fatal("the script accepts an unknown part")
	}
	_, parts, _ := strings.Cut(string(said), "choose from: ")
	want := "part: [" + strings.Join(strings.Fields(parts), ", ") + "]"
	workflow := testkit.Must(os.ReadFile(testkit.Path(".github/workflows/slow-tests.yml")))
	if !strings.Contains(string(workflow), want) {
		t.Errorf("the workflow lacks %q", want)
	}
}

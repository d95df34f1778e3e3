package rules_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestNoJobForGitHubCancelsARunThatWaits(t *testing.T) {
	for _, file := range testkit.Must(filepath.Glob(testkit.Path("deploy/ci/github-*.yml"))) {
		text := string(testkit.Must(os.ReadFile(file)))
		if strings.Count(text, "concurrency:") != strings.Count(text, "queue: max") {
			t.Errorf("%s has a concurrency group without queue: max", file)
		}
	}
}

func TestTheRebuilderJobsInstallTheToolsThatARebuilderRuns(t *testing.T) {
	for _, file := range []string{"github-rebuilder.yml", "gitlab-rebuilder.yml"} {
		text := testkit.Must(os.ReadFile(testkit.Path("deploy/ci", file)))
		installed := strings.Fields(string(regexp.MustCompile(`apt-get .* install .*`).Find(text)))
		for _, name := range []string{"bubblewrap", "ca-certificates", "git", "uidmap", "xz-utils"} {
			if !slices.Contains(installed, name) {
				t.Errorf("%s does not install %s", file, name)
			}
		}
	}
}

func TestTheReleaseJobsRecogniseAPreRelease(t *testing.T) {
	for _, file := range []string{"github-release.yml", "gitlab-release.yml"} {
		text := testkit.Must(os.ReadFile(testkit.Path("deploy/ci", file)))
		script := string(regexp.MustCompile(`prerelease=false.*\n.*\n`).Find(text)) + `printf %s "$prerelease"`
		for tag, want := range map[string]bool{
			"v2.0.0-rc1": true, "v2.0.0-next.1": true, "v2.0b1": true, "v2.0rc1": true, "v2.0.dev3": true,
			"v2.0.0": false, "v2.0-1": false, "v9.9p1": false, "v1.1.1a": false, "v2.0.0+1-ga1b2": false,
		} {
			if got := runStep(t, t.TempDir(), script, "GITHUB_REF_NAME="+tag, "CI_COMMIT_TAG="+tag); got != strconv.FormatBool(want) {
				t.Errorf("%s: %s is a pre-release: got %q, want %t", file, tag, got, want)
			}
		}
	}
}

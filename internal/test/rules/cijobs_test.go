package rules_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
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

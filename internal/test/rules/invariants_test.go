package rules_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestEveryInvariantHasATestThatCIRuns(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(testkit.Path("docs/design/invariants.md"))
	testkit.Check(t, err)
	tests, err := declaredTests()
	testkit.Check(t, err)
	runsInCI := map[string]bool{}
	for _, test := range tests {
		runsInCI[test.name] = test.tag == "" || test.tag == "e2e"
	}

	if n := len(regexp.MustCompile(`(?m)^\| \d+ \|`).FindAll(page, -1)); n != 26 {
		t.Errorf("%d invariants are listed, the design has 26", n)
	}
	named := regexp.MustCompile("`(Test\\w+)`")
	promises, _, _ := strings.Cut(string(page), "\n## ")
	for row := range strings.Lines(promises) {
		if !strings.HasPrefix(row, "|") || strings.HasPrefix(row, "| ---") || strings.HasSuffix(row, "| Tests |\n") {
			continue
		}
		for part := range strings.SplitSeq(row, "<br>") {
			covered := strings.Contains(part, "`make check`")
			for _, m := range named.FindAllStringSubmatch(part, -1) {
				runs, exists := runsInCI[m[1]]
				if !exists {
					t.Errorf("%s is named, but there is no such test", m[1])
				}
				covered = covered || runs
			}
			if !covered {
				t.Errorf(".ci/run runs no test of %q", part)
			}
		}
	}
}

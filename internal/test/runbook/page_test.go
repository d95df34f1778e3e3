// Package runbook_test causes each fault of docs/operate/runbook.md in a real installation. A test takes
// the commands from the printed messages, runs them, and checks that the fault is gone.
package runbook_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// readRunbook returns the page. Each row of its tables names its tests in an HTML comment.
func readRunbook() string {
	return string(testkit.Must(os.ReadFile(testkit.Path("docs/operate/runbook.md"))))
}

func testNames(text string) []string {
	return regexp.MustCompile(`\bTestLong\w+`).FindAllString(text, -1)
}

// faultTests reads the names from the source, so that the check needs no build tag.
func faultTests() []string {
	declaration := regexp.MustCompile(`(?m)^func (TestLong\w+)`)
	var names []string
	for _, file := range testkit.Must(filepath.Glob("*_long_test.go")) {
		source := string(testkit.Must(os.ReadFile(file)))
		for _, match := range declaration.FindAllStringSubmatch(source, -1) {
			names = append(names, match[1])
		}
	}
	return names
}

func TestEveryRowOfTheRunbookHasATest(t *testing.T) {
	t.Parallel()
	declared := faultTests()
	for line := range strings.Lines(readRunbook()) {
		isHeader := strings.HasPrefix(line, "| What you see |") || strings.HasPrefix(line, "| --- |")
		if !strings.HasPrefix(line, "|") || isHeader {
			continue
		}
		named := testNames(line)
		if len(named) == 0 {
			t.Errorf("this row names no test: %s", line)
		}
		for _, name := range named {
			if !slices.Contains(declared, name) {
				t.Errorf("the runbook names %s, which does not exist", name)
			}
		}
	}
}

func TestEveryFaultHasARowInTheRunbook(t *testing.T) {
	t.Parallel()
	named := testNames(readRunbook())
	for _, name := range faultTests() {
		if !slices.Contains(named, name) {
			t.Errorf("no row of docs/operate/runbook.md names %s", name)
		}
	}
}

//go:build e2e

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EABlockOfAGuideContinuesInTheShellOfTheBlockBefore(t *testing.T) {
	t.Parallel()
	const page = "../internal/test/guides/testdata/terminal.md"
	g := harness.NewGuide(t, "one", "two")
	_, printed := g.Follow(t, page+"#first-section", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "two is in /home\n", "one is in /home/widget with version 1.0\n")

	_, printed = g.Follow(t, page+"#second-section", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "one is still in /home/widget\n")
}

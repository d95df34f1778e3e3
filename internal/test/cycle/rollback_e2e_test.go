//go:build e2e

package cycle_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/rollback"
)

func TestE2EARollbackThatTheFixOvertakesAsksOnceAndKeepsTheFix(t *testing.T) {
	t.Parallel()
	v := startTwoIndexes(t, "1.0", "1.1", "1.2")
	v.publish(t, publish.Change{Remote: v.www, Add: slices.Concat(v.files["1.0"], v.files["1.1"])})

	publishFix := func() { v.publish(t, publish.Change{Remote: v.www, Add: v.files["1.2"]}) }
	if n := v.rollBack(t, rollback.Options{Packages: []string{"hello"}, Remote: v.www}, publishFix); n != 1 {
		t.Errorf("%d questions, want 1", n)
	}
	v.wantListed(t, "1.0", "1.2")
	v.wantWithdrawn(t, "1.1")
}

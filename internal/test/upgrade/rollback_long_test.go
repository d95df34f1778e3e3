//go:build long

package upgrade_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongARollbackSignsAnExemptionIfTheServerIsNotUpgraded(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "rollback", func(t *testing.T, then released) {
		s := startRolledBack(t, then, then.build(t))
		s.today = today
		c := servedClient(t, then, today, s.outside)

		s.rollBack(t, "hello=1.3")
		c.wantOffered(t, "1.1")
		for _, printed := range s.rollBack(t, "hello=1.1") {
			harness.Expect(t, printed, "the server is too old to permit only this rollback")
		}
		c.wantOffered(t, "1.0")
	})
}

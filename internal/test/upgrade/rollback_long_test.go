//go:build long

package upgrade_test

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongARollbackSignsAnExemptionIfTheServerIsNotUpgraded(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "rollback", func(t *testing.T, then released) {
		version := released{dir: filepath.Dir(then.dir)}
		s := startRolledBack(t, then, version.build(t))
		s.today = today
		c := servedClient(t, then, today, s.outside)

		harness.Expect(t, s.rollBack(t, "hello=1.3")[managers[0].name], "still lists the bad version")
		for _, printed := range s.rollBack(t, "hello=1.1") {
			harness.Expect(t, printed, "the server is too old to permit only this rollback")
		}
		c.wantOffered(t, "1.0")
	})
}

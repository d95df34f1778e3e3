//go:build e2e

package upgrade_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// replaceLostServer is the command of the released version's manual. A partner is the second admin.
const replaceLostServer = `rm -r reprosign
git -C widget archive --prefix repo/ gh-pages:packages | tar -x
reprosign restore nightly.age --identity identity.txt --dir reprosign --signed-by coordinator \
	--trust trust/trust.json --evidence repo --key gamma/private/admin/gamma.pem`

// The backup is older than the release of 1.2.0 and its rollback.
func TestE2ETheQuickStartsBackupOfAReleasedVersionReplacesTheServer(t *testing.T) {
	t.Parallel()
	recording := harness.QuickStartOf("35ac18e54")
	q := quickStart{harness.NewGuide(t, "one").Machines["one"]}
	q.Env = append(q.Env, "timeout="+testkit.Patience.String())
	recording.Restore(t, q.Machine)
	harness.Expect(t, q.Run(t, replaceLostServer), "Carried over: withdrawal")
	recording.Renew(t, q.Machine)

	harness.Expect(t, q.Run(t, "reprosign list --state signed"), "gadget", "1.0.0", "1.1.0")
	harness.Expect(t, q.Run(t, `! reprosign publish repo dist/1.2.0/*.deb --timeout "$timeout"`), "it was withdrawn")

	q.release(t, "1.3.0")
	harness.WantWidgetVersions(t, q.Machine, "repo", "1.0.0 1.1.0 1.3.0")

	q.rollBack(t, "widget=1.3.0")
	harness.WantWidgetVersions(t, q.Machine, "repo", "1.0.0 1.1.0")
}

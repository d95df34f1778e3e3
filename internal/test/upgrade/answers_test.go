package upgrade_test

import (
	"testing"

	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/wiretest"
)

func TestAnswersOfTheDashboardHaveTheMembersOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	wiretest.WantAnswers(t, "../testdata/released/*/answers.txt",
		wiretest.Full[dashboard.List](), wiretest.Full[dashboard.Release](), wiretest.Full[dashboard.Found](),
		wiretest.Full[dashboard.Log](), wiretest.Full[dashboard.Entry](), wiretest.Full[dashboard.Home](),
		wiretest.Full[dashboard.Differences](), wiretest.Full[dashboard.Packages](), wiretest.Full[dashboard.PackagePage](),
		wiretest.Full[dashboard.Rebuilders](), wiretest.Full[dashboard.Rebuilder](), wiretest.Full[dashboard.Suite](),
		wiretest.Full[dashboard.PolicyPage](), wiretest.Full[dashboard.Indexes](), wiretest.Full[dashboard.Verdict](),
		wiretest.Full[dashboard.Matches](), wiretest.Full[dashboard.FileReleases](), wiretest.Full[dashboard.Package](), wiretest.Full[dashboard.Policies](),
		wiretest.Full[dashboard.Approvals](), wiretest.Full[dashboard.ApprovalPage]())
}

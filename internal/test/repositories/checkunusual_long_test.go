//go:build long

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// longUnusualCases is the number of indexes for each package manager. Those of Debian 13 get
// theirs in [TestLongDebian13InstallsOnlyWhatTheOperatorsBuilt], which has that system.
const longUnusualCases = 150

func TestLongAptRunsNoUnbuiltScriptFromUnusualIndexes(t *testing.T) {
	tryUnusualIndexes(t, hostApt, longUnusualCases)
}

func TestLongPacmanRunsNoUnbuiltScriptFromUnusualIndexes(t *testing.T) {
	testkit.Require(t, testkit.Namespaces)
	tryUnusualIndexes(t, pacmanOf("/", ""), longUnusualCases)
}

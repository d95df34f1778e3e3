//go:build long

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// longUnusualCases is the number of cases for each version of a package manager. pacman 7 gets its
// cases in [TestLongDebian13InstallsOnlyWhatTheOperatorsBuilt], which has that system.
const longUnusualCases = 150

func TestLongAptRunsNoUnbuiltScriptFromUnusualIndexes(t *testing.T) {
	tryUnusualIndexes(t, bestApt(), 2*longUnusualCases) // apt 2 and apt 3
}

func TestLongPacmanRunsNoUnbuiltScriptFromUnusualIndexes(t *testing.T) {
	testkit.Require(t, testkit.Capabilities)
	tryUnusualIndexes(t, pacmanOf("/", ""), longUnusualCases)
}

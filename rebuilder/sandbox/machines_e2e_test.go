//go:build e2e

package sandbox_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
)

const (
	testOfKey     = "TestABuildCannotReadTheAgentsKey"
	testOfNetwork = "TestABuildHasNoNetworkAndAFetchHas"
	testOfRoots   = "TestPackagesAreInstalledAsRootOfTheirDirectoryAlone"
	testOfUser    = "TestAUniformCommandIsTheSameUserEverywhere"
)

func TestE2EPromisesHoldForAnUnprivilegedAgent(t *testing.T) {
	t.Parallel()
	sandboxtest.User.RunTests(t, ".", testOfKey+"/userns", testOfNetwork+"/userns", testOfRoots+"/userns", testOfUser+"/userns")
}

func TestE2EPromisesHoldInAContainerWith65536IDs(t *testing.T) {
	t.Parallel()
	sandboxtest.SmallContainer.RunTests(t, ".", testOfKey+"/bwrap", testOfKey+"/uid", testOfNetwork+"/bwrap", testOfRoots+"/bwrap",
		"TestAnAgentEndsWhatItsPredecessorLeftRunningAndNothingElse")
}

func TestE2EPromisesHoldForUniformCommands(t *testing.T) {
	t.Parallel()
	t.Run("key", TestABuildCannotReadTheAgentsKey)
	t.Run("process", TestABuildCannotSeeTheAgentsProcess)
	t.Run("mounts", TestABuildCannotWriteOutsideItsMounts)
	t.Run("output", TestABuildCannotReplaceItsOutputDirectory)
	t.Run("neighbour", TestTwoBuildsCannotReadEachOther)
	t.Run("network", TestABuildHasNoNetworkAndAFetchHas)
	t.Run("end", TestNoProcessOutlivesTheBuild)
	t.Run("timeout", TestATimeoutEndsEveryProcess)
	t.Run("processes", TestTheNumberOfProcessesIsBounded)
}

func TestE2ETestsSkipOnlyWhatAConfinedBubblewrapCannotDo(t *testing.T) {
	t.Parallel()
	const testOfProbe = "TestProbeNamesWhatTheKernelRefuses"
	tests := strings.Join([]string{testOfProbe, testOfKey, testOfNetwork, testOfRoots}, "|")
	sandboxtest.ConfinedRoot.RunTests(t, tests, testOfProbe, testOfKey+"/uid")
	sandboxtest.ConfinedUser.RunTests(t, tests, testOfProbe, testOfKey+"/userns", testOfNetwork+"/userns")
}

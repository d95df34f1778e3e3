//go:build e2e

package sandbox_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
)

const (
	testOfKey     = "TestABuildCannotReadTheAgentsKey"
	testOfNetwork = "TestABuildHasNoNetworkAndAFetchHas"
	testOfRoots   = "TestPackagesAreInstalledAsRootOfTheirDirectoryAlone"
)

func TestE2EPromisesHoldForAnUnprivilegedAgent(t *testing.T) {
	t.Parallel()
	sandboxtest.User.RunTests(t, ".", testOfKey+"/userns", testOfNetwork+"/userns", testOfRoots+"/userns")
}

func TestE2EPromisesHoldInAContainerWith65536IDs(t *testing.T) {
	t.Parallel()
	sandboxtest.SmallContainer.RunTests(t, ".", testOfKey+"/bwrap", testOfKey+"/uid", testOfNetwork+"/bwrap", testOfRoots+"/bwrap",
		"TestAnAgentEndsWhatItsPredecessorLeftRunningAndNothingElse")
}

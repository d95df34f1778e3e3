//go:build e2e

package backend_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
)

func TestE2EEveryKindOfMachineGivesBuildsOneUserOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	const test = "TestABuildFromGitHasOneUserOrItsVoteSaysWhich"
	for _, m := range []sandboxtest.Machine{
		sandboxtest.UserWithoutSubordinateIDs, sandboxtest.SmallContainer, sandboxtest.RootWithoutNamespaces, sandboxtest.RootWithoutUserNamespaces,
	} {
		m.RunTests(t, test, test)
	}
}

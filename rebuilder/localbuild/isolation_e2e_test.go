//go:build e2e

package localbuild

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
)

func TestE2ERootIsWarnedAndAUserAdvisedWithoutNamespaces(t *testing.T) {
	const test = "TestMissingNamespacesAreNamedBeforeAnyBuild"
	sandboxtest.RootWithoutNamespaces.RunTests(t, test, test)
	sandboxtest.ConfinedRoot.RunTests(t, test, test)
	sandboxtest.UserWithoutNamespaces.RunTests(t, test, test)
}

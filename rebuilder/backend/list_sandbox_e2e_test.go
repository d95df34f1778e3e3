//go:build e2e

package backend_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
)

func TestE2EAConfinedSandboxGetsAFinding(t *testing.T) {
	const test = "TestFindingsSayWhatTheMachineDeniesTheSandbox"
	sandboxtest.ConfinedRoot.RunTests(t, test, test)
	sandboxtest.ConfinedUser.RunTests(t, test, test)
}

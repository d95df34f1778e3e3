//go:build e2e

package roots_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
)

func TestE2EEnvironmentsAreInstalledWithoutTheHostsRoot(t *testing.T) {
	t.Parallel()
	const test = "TestPackagesAreInstalledWithTheirScriptsAndThenKept"
	t.Run("ordinary user", func(t *testing.T) { sandboxtest.User.RunTests(t, test, test) })
	t.Run("container with 65536 ids", func(t *testing.T) { sandboxtest.SmallContainer.RunTests(t, test, test) })
}

//go:build long

package upgrade_test

import "testing"

func TestLongAnInstallationIsUpgradedWithTheSignerLast(t *testing.T) {
	t.Parallel()
	upgradeInOrder(t, "reprosign", "reprosign-migrate", "reprosign-dashboard", "reprosign-coordinator@1", "reprosign-coordinator@2",
		"reprosign-rebuilder@gamma", "reprosign-rebuilder@beta", "reprosign-rebuilder@alpha", "reprosign-signer")
}

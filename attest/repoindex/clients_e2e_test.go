//go:build e2e

package repoindex_test

import (
	"testing"
)

func TestE2EClientsReadGeneratedIndexesInTheSameWay(t *testing.T) {
	t.Parallel()
	compareWithClients(t, 0, 1)
}

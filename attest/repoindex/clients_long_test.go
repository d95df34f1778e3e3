//go:build long

package repoindex_test

import "testing"

func TestLongClientsReadGeneratedIndexesInTheSameWay(t *testing.T) {
	compareWithClients(t, 1, 9)
}

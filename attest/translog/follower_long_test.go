//go:build long

package translog_test

import "testing"

func TestLongFollowersOfOneLogKnowTheSameWhateverTheBatches(t *testing.T) {
	t.Parallel()
	followInBatches(t, 16)
}

func TestLongEveryPinGivesTheSameVerdicts(t *testing.T) {
	t.Parallel()
	followWithEveryPin(t, 6)
}

package policy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestAPolicySaysInSentencesWhatItChanges(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{Rebuilders: 3, Threshold: 2})
	before, after := w.Policy, w.Policy
	after.Suites = slices.Clone(before.Suites)
	after.Suites[0].Threshold = 3
	gone, added, keys := after.Changes(&before)
	if len(gone) != 1 || !strings.Contains(gone[0], "when 2 of 3 operators agree") || len(added) != 1 || !strings.Contains(added[0], "when 3 of 3 operators agree") || len(keys) != 0 {
		t.Errorf("gone %q, added %q, keys %q", gone, added, keys)
	}
	after.Rebuilders = slices.Clone(before.Rebuilders)
	after.Rebuilders[0].NATS = before.Rebuilders[1].NATS
	_, _, keys = after.Changes(&before)
	if len(keys) != 1 || !strings.HasSuffix(keys[0], ", for the bus") {
		t.Errorf("replaced keys: %q", keys)
	}
}

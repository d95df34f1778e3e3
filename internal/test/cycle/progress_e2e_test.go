//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EWhatIsSaidBeforeTheDecisionDoesNotTellWhoAgrees(t *testing.T) {
	h := harness.Start(t, harness.Options{Rebuilders: 4, Threshold: 3})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	for i, salt := range []string{"one", "one", "another"} {
		key := h.Rebuilders[i]
		h.Publish(t, key.Name(), h.Statement(t, release, key, harness.Build(t, "1.0", salt)))
	}
	s := h.Await(t, release, "reported on by three", func(s *bus.ReleaseStatus) bool {
		reported := 0
		for _, v := range s.Votes {
			if v.View == "reported" {
				reported++
			}
		}
		return reported == 3
	})
	for _, word := range []string{"differ", "agrees", "operators agree"} {
		if strings.Contains(s.Reason, word) {
			t.Errorf("reason %q says %q while the embargo lasts", s.Reason, word)
		}
	}
	for _, v := range s.Votes {
		if !v.Set.IsZero() {
			t.Errorf("vote of %s shows its set", v.Rebuilder)
		}
	}
}

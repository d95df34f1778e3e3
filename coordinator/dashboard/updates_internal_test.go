package dashboard

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
)

func TestAClientThatWasAwayGetsAllUpdatesInSmallParts(t *testing.T) {
	t.Parallel()
	s := newStream(nil)
	var all []event
	for i := range int64(3*sendBatch + 1) {
		all = append(all, event{Update: coordinator.Update{Sequence: i + 1}})
	}
	s.add(all, true)
	var got []event
	for number := int64(0); number < int64(len(all)); {
		part, upTo, err := s.after(t.Context(), number)
		if err != nil || len(part) == 0 || len(part) > sendBatch {
			t.Fatalf("%d updates after number %d: %v", len(part), number, err)
		}
		got, number = append(got, part...), upTo
	}
	if !slices.Equal(got, all) {
		t.Errorf("got %d updates, want the %d in their order", len(got), len(all))
	}
}

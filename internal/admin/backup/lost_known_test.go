package backup

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheSecondCallOfARestoreKnowsWhatTheFirstHasFound(t *testing.T) {
	t.Parallel()
	place := setup.Place{Dir: t.TempDir()}
	repository := t.TempDir()
	testkit.Check(t, makeWorkDir(place))
	testkit.Check(t, (RestoreOptions{Evidence: []string{repository, filepath.Join(repository, "deleted")}}).storeKnownLoss(place, Lost{Size: 15, SeenBy: "witness w"}))

	earlier := testkit.Must(readKnownLoss(place))
	if got := earlier.withEvidence(nil); !slices.Equal(got, []string{repository}) {
		t.Errorf("without --evidence, the call reads %q", got)
	}
	if got := earlier.withEvidence([]string{repository + "/."}); len(got) != 1 {
		t.Errorf("with the same --evidence, the call reads %q", got)
	}
	lost := Lost{Size: 7, SeenBy: "a file"}
	earlier.addTo(&lost)
	if lost.Size != 15 {
		t.Errorf("the largest checkpoint has %d entries, want 15", lost.Size)
	}
}

func TestTheCallThatFinishesARestoreDropsTheSamePolicy(t *testing.T) {
	t.Parallel()
	place := setup.Place{Dir: t.TempDir()}
	testkit.Check(t, makeWorkDir(place))
	for _, o := range []RestoreOptions{{DropPolicy: 3}, {droppedEarlier: 3}} {
		testkit.Check(t, o.storeKnownLoss(place, Lost{}))
		if got := testkit.Must(readKnownLoss(place)).DropPolicy; got != 3 {
			t.Errorf("the next call drops policy %d, want 3", got)
		}
	}
}

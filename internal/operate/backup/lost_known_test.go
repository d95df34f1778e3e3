package backup

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/operate/setup"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheSecondCallOfARestoreKnowsWhatTheFirstHasFound(t *testing.T) {
	t.Parallel()
	place := setup.Place{Dir: t.TempDir()}
	repository := t.TempDir()
	testkit.Check(t, makeWorkDir(place))
	testkit.Check(t, storeKnownLoss(place, Lost{Size: 15, SeenBy: "witness w"}, []string{repository, filepath.Join(repository, "deleted")}))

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

package statement

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/format/savedtext/savedtexttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAListOfNamesIsReadInEverySavedForm(t *testing.T) {
	t.Parallel()
	names := Names{File: filepath.Join(t.TempDir(), "names.txt")}
	for form, saved := range savedtexttest.Forms("firmware\n# not free\ndriver # for now\n") {
		testkit.Check(t, os.WriteFile(names.File, saved, 0o600))
		got, err := names.read()
		if err != nil {
			t.Errorf("%s: %v", form, err)
		}
		if !slices.Equal(got, []string{"driver", "firmware"}) {
			t.Errorf("%s: got %q", form, got)
		}
	}
}

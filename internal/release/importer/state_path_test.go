package importer

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestEachArchitectureHasAStateOfItsOwn(t *testing.T) {
	t.Parallel()
	var o Options
	o.Suite, o.Archives.Cache = "stable", t.TempDir()
	for _, c := range [][2]string{{"arm64", "import-stable"}, {"amd64", "import-stable.amd64"}, {"arm64", "import-stable"}} {
		if path, err := o.statePath(c[0]); err != nil || filepath.Base(path) != c[1] {
			t.Errorf("%s: got %s, %v; want %s", c[0], path, err, c[1])
		}
	}
	o.State = filepath.Join(o.Archives.Cache, "import-stable")
	if _, err := o.statePath("amd64"); failure.StatusOf(err) != failure.Usage {
		t.Errorf("the file of another architecture was accepted: %v", err)
	}
}

package scaffold_test

import (
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/internal/source/scaffold"
)

func TestTheNameOfASourceMattersOnlyIfItsBuildMakesDebs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, buildFile string
		warnings        int
	}{
		{"Tiny", "command: nfpm package -p deb", 1},
		{"tool_2", "outputs: ['*.deb']", 1},
		{"tiny_exporter", "outputs: ['*.deb']", 0},
		{"Tiny", "command: nfpm package -p rpm # no .deb", 0},
	} {
		s := scaffold.Source{Tree: fstest.MapFS{".reprosign.yaml": {Data: []byte(c.buildFile)}}}
		if got := s.ReviewPackageName(c.name); len(got) != c.warnings {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

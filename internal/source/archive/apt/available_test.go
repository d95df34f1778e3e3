package apt_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

func TestTheTenthRebuildIsNewerThanTheNinth(t *testing.T) {
	t.Parallel()
	a := apttest.New(t, "trixie")
	a.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-1"})
	a.Add(t, apttest.Package{Name: "libfoo1", Version: "1.0-1+b9", Source: "foo (1.0-1)"})
	a.Add(t, apttest.Package{Name: "libfoo2", Version: "1.0-1+b10", Source: "foo (1.0-1)"})
	a.Publish(t, time.Now())
	if got := mustOpen(t, a).Available(); len(got) != 1 || got[0].Rebuild != "+b10" {
		t.Errorf("got %+v, want the rebuild +b10", got)
	}
}

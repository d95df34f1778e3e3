package localbuild

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestSecondRunWaitsForTheFirstAndSaysSo(t *testing.T) {
	o := Options{Cache: t.TempDir()}
	first, err := lockMachine(t.Context(), o)
	testkit.Check(t, err)
	var reason string
	end := sync.OnceValue(first.close)
	o.Progress = func(e publisher.Event) {
		reason = e.Text
		if err := end(); err != nil {
			t.Error(err)
		}
	}
	second, err := lockMachine(t.Context(), o)
	testkit.Check(t, err)
	defer second.lock.Close()
	if !strings.Contains(reason, "another reprosign build") {
		t.Errorf("reason: %q", reason)
	}
}

func TestOnlyTheNewestResultsAreKept(t *testing.T) {
	m := &machine{dir: t.TempDir()}
	parent := filepath.Join(m.dir, resultsDir)
	for _, name := range []string{"1", "2", "3"} {
		testkit.Check(t, os.MkdirAll(filepath.Join(parent, "0"+name, "first"), 0o700))
	}
	if _, err := m.newResultsDir(); err != nil {
		t.Fatal(err)
	}
	if kept, err := os.ReadDir(parent); err != nil || len(kept) != keptResults || kept[0].Name() != "02" {
		t.Errorf("kept %v, %v", kept, err)
	}
}

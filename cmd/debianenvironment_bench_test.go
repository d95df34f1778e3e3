//go:build bench

package cmd_test

import (
	"io"
	"testing"
	"time"

	sources "github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/archive/archivetest"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// TestBenchBasicEnvironment measures how long a command waits for Debian's basic build packages:
// with an empty cache, and then with the same list again.
func TestBenchBasicEnvironment(t *testing.T) {
	w := newDebianBuilder(t)
	dsc := archivetest.New(t, "local").AddSource(t, archivetest.Source{Name: "without-dependencies", Version: "1"})
	environment, err := w.apt.Environment(dsc, sources.Dependent)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range environment.Files {
		w.files[f.SHA256] = f.Path
	}
	list, err := environment.List.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, build := range []string{"first", "second"} {
		began := time.Now()
		w.runIn(t, list)
		t.Logf("%d packages, %s build: %v", len(environment.List.Packages), build, time.Since(began).Round(time.Millisecond))
	}
}

// runIn runs a command that does nothing in a build environment.
func (w *debianBuilder) runIn(t *testing.T, list []byte) {
	t.Helper()
	root, err := w.store.Root(t.Context(), roots.Wanted{List: list, Archives: w.archives}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Release()
	slot, err := w.box.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer slot.Close()
	if result, err := slot.Run(t.Context(), sandbox.Spec{Command: []string{"/bin/true"}, Root: root.Dir}); err != nil || !result.OK() {
		t.Fatalf("ended with %+v, %v", result, err)
	}
}

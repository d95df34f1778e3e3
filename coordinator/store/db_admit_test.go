package store_test

import (
	"testing"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
	"github.com/reprosign/reprosign/internal/test/storetest"
)

func TestAnAdmittedReaderCanReadTheViewsAndNothingElse(t *testing.T) {
	t.Parallel()
	owner := boxtest.Database(t, storetest.Migrate)
	face := owner + " user=face" // of two values, the last counts
	for range 2 {                // the second time it is there already
		if err := store.AdmitReader(t.Context(), owner, "face"); err != nil {
			t.Fatal(err)
		}
	}
	reader, err := store.OpenReader(t.Context(), face)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if _, err := reader.Counts(t.Context()); err != nil {
		t.Errorf("reading the public views: %v", err)
	}
	writer, err := store.OpenWriter(t.Context(), face, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	if _, err := writer.Policies(t.Context(), 0); err == nil {
		t.Error("the public face's login could become the coordinator")
	}
}

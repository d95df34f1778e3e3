package store_test

import (
	"testing"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnAdmittedReaderCanReadTheViewsAndNothingElse(t *testing.T) {
	t.Parallel()
	owner := postgrestest.Database(t, storetest.Migrate)
	face := owner + " user=face" // of two values, the last counts
	for range 2 {                // the second time it is there already
		testkit.Check(t, store.AdmitReader(t.Context(), owner, "face"))
	}
	reader, err := store.OpenReader(t.Context(), face)
	testkit.Check(t, err)
	defer reader.Close()
	if _, err := reader.Counts(t.Context()); err != nil {
		t.Errorf("reading the public views: %v", err)
	}
	writer, err := store.OpenWriter(t.Context(), face, nil)
	testkit.Check(t, err)
	defer writer.Close()
	if _, err := writer.Policies(t.Context(), 0); err == nil {
		t.Error("the public face's login could become the coordinator")
	}
}

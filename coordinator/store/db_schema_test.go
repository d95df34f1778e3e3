package store_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestSchemaThatIsTooOldIsNamed(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Database(t, storetest.Migrate)
	w, owner := openWriter(t, dsn), fixtureOn(t, dsn).connect("")
	current := func(want bool) {
		t.Helper()
		err := w.CheckSchema(t.Context())
		if old := errors.Is(err, store.ErrSchemaOld); old == want || (err != nil) == want {
			t.Errorf("up to date: want %v, got %v", want, err)
		}
	}
	change := func(sql string) {
		t.Helper()
		_, err := owner.Exec(t.Context(), sql)
		testkit.Check(t, err)
	}
	current(true)
	change(`INSERT INTO reprosign.schema_version (version_id, is_applied) SELECT max(version_id) + 1, true FROM reprosign.schema_version`)
	current(true) // of a newer program
	change(`DELETE FROM reprosign.schema_version WHERE version_id >= (SELECT max(version_id) - 1 FROM reprosign.schema_version)`)
	current(false)
	change(`REVOKE SELECT ON reprosign.schema_version FROM reprosign_coordinator`) // as before there was a grant
	current(false)
	change(`DROP SCHEMA reprosign, public_face CASCADE`)
	current(false)
	testkit.Check(t, store.Migrate(t.Context(), dsn))
	current(true)
}

func TestPublicViewsThatAreTooOldAreNamed(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Database(t, storetest.Migrate)
	r := openReader(t, dsn)
	testkit.Check(t, r.Check(t.Context()))
	owner := fixtureOn(t, dsn).connect("")
	_, err := owner.Exec(t.Context(), `DELETE FROM reprosign.schema_version WHERE version_id = (SELECT max(version_id) FROM reprosign.schema_version)`)
	testkit.Check(t, err)
	if err := r.Check(t.Context()); !errors.Is(err, store.ErrSchemaOld) {
		t.Errorf("without the newest migration: %v", err)
	}
	_, err = owner.Exec(t.Context(), `DROP VIEW public_face.schema_version`)
	testkit.Check(t, err)
	if err := r.Check(t.Context()); !errors.Is(err, store.ErrSchemaOld) {
		t.Errorf("before the version could be asked: %v", err)
	}
}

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

package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARestoreReplacesNoPrivateDatabaseThatStartsAgain(t *testing.T) {
	t.Parallel()
	place := setup.Place{Dir: shortDir(t)}
	state := place.DefaultData().Coordinator
	put(t, place.Public("coordinator.toml"), []byte("state = '"+state+"'\n"))
	dir := place.DefaultData().Database()
	testkit.Check(t, testkit.Must(postgres.CreateCluster(t.Context(), dir)).Close())
	wouldReplace := func() bool {
		r := &restore{}
		testkit.Check(t, r.findDamaged(t.Context(), place))
		return r.replacesDatabase
	}
	if wouldReplace() {
		t.Error("an intact database would be replaced")
	}

	control := filepath.Join(dir, "data", "global", "pg_control")
	testkit.Check(t, os.Rename(control, control+".away"))
	if _, err := postgres.OpenCluster(t.Context(), dir); err == nil {
		t.Fatal("the database starts without its control file")
	}
	if !wouldReplace() {
		t.Error("a database that does not start would be kept")
	}

	testkit.Check(t, os.Rename(control+".away", control))
	if wouldReplace() {
		t.Error("a database that starts again would be replaced")
	}
}

func TestABackupWithoutADatabaseReplacesNoDamagedDatabase(t *testing.T) {
	t.Parallel()
	r := &restore{replacesDatabase: true}
	err := r.prepareSurvivor(t.Context(), setup.Existing{})
	if err == nil || !strings.Contains(err.Error(), "contains no database") {
		t.Errorf("got %v", err)
	}
}

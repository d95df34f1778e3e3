package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/service/health"
)

// damagedSuffix marks the directory in which a damaged private database is kept. A private
// database is a PostgreSQL cluster that the coordinator runs itself.
const damagedSuffix = ".damaged"

// findDamaged sets r.replacesDatabase if the restore should replace only the private
// database of the installation at place. That requires a database that does not start,
// because a working database may be newer than the backup. In that case it also adds the
// machine's own policy files to r.Trust.
func (r *restore) findDamaged(ctx context.Context, place setup.Place) error {
	// r.Database names a separate database server to restore to.
	if r.DryRun || r.Database != "" {
		return nil
	}
	here, err := setup.ReadExisting(place)
	if err != nil || !here.PrivateDatabase() {
		return nil //nolint:nilerr // The place has no such installation, and checkEmpty judges it.
	}
	if r.progress.Backup.IsZero() { // No restore has begun here.
		r.replacesDatabase, err = failsToStart(ctx, here)
	} else {
		// An interrupted restore continues. It was replacing the private database if it
		// kept the machine's files and loaded no separate server.
		r.replacesDatabase = r.progress.KeepsFiles && !r.progress.Loads
	}
	// Trusting the machine's own policies also keeps out the backup of another
	// installation.
	if r.replacesDatabase {
		r.Trust = append(policyFiles(here), r.Trust...)
	}
	return err
}

// failsToStart reports whether the private database has a recorded start failure and still
// does not start. It tries again because the cause may have been temporary, such as a full
// disk.
func failsToStart(ctx context.Context, in setup.Existing) (bool, error) {
	dir := in.Data.Database()
	if postgres.StartFailure(dir) == "" {
		return false, nil
	}
	if err := checkStopped(ctx, in, database{}, "dashboard"); err != nil {
		return false, err
	}
	cluster, err := postgres.OpenCluster(ctx, dir)
	switch {
	case err == nil:
		return false, cluster.Close()
	case ctx.Err() != nil, errors.Is(err, postgres.ErrNoPostgres):
		return false, err
	}
	return true, nil
}

// policyFiles returns the files with the policies that a coordinator knows without its database.
func policyFiles(in setup.Existing) []string {
	files := []string{in.Pinned}
	if saved := savedPolicies(in); osfile.NameExists(saved) {
		files = append(files, saved)
	}
	return files
}

// savedPolicies returns the file in which a coordinator keeps a copy of the policies in its database.
func savedPolicies(in setup.Existing) string {
	return filepath.Join(in.Data.Coordinator, health.PolicyFile)
}

// checkHasDump refuses a backup that cannot replace a damaged database.
func (r *restore) checkHasDump(here setup.Existing) error {
	if r.result.RunsCoordinator() && r.manifest.Postgres > 0 {
		return nil
	}
	return failure.Advise(failure.Usagef("the backup contains no database"), "use a backup of the coordinator in %s; nothing was changed", here.Public(""))
}

// replacePrivate renames the damaged private database, and loads the backup's database in
// its place.
func (r *restore) replacePrivate(ctx context.Context, in setup.Existing) error {
	dir := in.Data.Database()
	damagedDir := dir + damagedSuffix + "-" + time.Now().UTC().Format(stampLayout)
	err := os.Rename(dir, damagedDir)
	if err == nil {
		r.Hint("the damaged database is kept in %s, and holds secret votes; delete it after the next backup", damagedDir)
	}
	if err := osfile.IgnoreMissing(err); err != nil {
		return err
	}
	r.Note("restoring the database; all other files stay as they are")
	load := func(dump io.Reader) error { return loadPrivate(ctx, dir, dump) }
	if err := r.readAgain(ctx, load, func(entry) error { return nil }); err != nil {
		return err
	}
	if err := in.HandOver(); err != nil {
		return err
	}
	return syncFilesystem(dir)
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

const lostDatabaseAdvice = "if the database is lost, run reprosign restore FILE --database admin.dsn, which names an empty server"

// checkDatabase returns an error if the target PostgreSQL cannot load the backup's dump.
// The target is either the separate server that r.Database (--database) names, or the
// private database, which the coordinator runs itself.
//
// For a separate server, it sets r.admin to the server's admin account. It also sets
// r.loaded if an interrupted restore, which r.progress describes, has already loaded the
// dump there.
func (r *restore) checkDatabase(ctx context.Context) (err error) {
	switch in := r.result.Existing; {
	case !r.mustUnpack():
		return nil
	// The interrupted restore was started with --database.
	case r.Database == "" && r.progress.Loads:
		return failure.Usagef("the unfinished restore in %s requires --database again", in.Public(""))
	case r.Database == "" && in.PrivateDatabase():
		return checkPrivate(ctx, in.Data.Database(), r.manifest.Postgres)
	case r.Database == "":
		return nil
	// An earlier call has put a database in place (Unpacked), in a planned move to this
	// machine (Moved) or as the private database. The installation may have run with it
	// since.
	case r.progress.Unpacked && (r.progress.Moved || in.PrivateDatabase()):
		return failure.Usagef("the unfinished restore in %s has its database already; omit --database", in.Public(""))
	}
	if r.admin, err = pgexternal.ReadAdmin(r.Database); err != nil {
		return err
	}
	err = checkVacant(ctx, r.admin, r.manifest.Postgres)
	if errors.Is(err, pgexternal.ErrOccupied) && r.progress.Loads {
		// The server is not empty, but the interrupted call may have filled it. That call
		// stored new passwords on this machine, and only the server that it filled accepts
		// them.
		passwords, readErr := r.result.DatabasePasswords()
		r.loaded = readErr == nil && r.admin.Check(ctx, passwords) == nil
		if r.loaded {
			return nil
		}
	}
	return err
}

// checkPrivate returns an error unless this machine can run a private database in dir that
// loads a dump of the PostgreSQL version dumpMajor.
func checkPrivate(ctx context.Context, dir string, dumpMajor int) error {
	if err := postgres.CheckPostgres(ctx, dir); err != nil {
		return err
	}
	major, err := postgres.NewestMajor(ctx)
	if err != nil {
		return err
	}
	return checkMajor("this machine", major, dumpMajor)
}

// checkVacant returns an error unless pg_restore is installed, and admin's server holds no
// installation and has at least the version dumpMajor.
func checkVacant(ctx context.Context, admin pgexternal.Admin, dumpMajor int) error {
	if _, err := postgres.ClientProgram(ctx, "pg_restore"); err != nil {
		return err
	}
	major, err := admin.CheckVacant(ctx)
	if errors.Is(err, pgexternal.ErrOccupied) {
		return failure.Advise(failure.New(failure.Usage, err), "nothing was changed; name an empty server, or omit --database if the installation's own database is intact")
	}
	if err != nil {
		return err
	}
	return checkMajor("the server", major, dumpMajor)
}

func checkMajor(who string, major, dumpMajor int) error {
	if major >= dumpMajor {
		return nil
	}
	return failure.Advise(fmt.Errorf("the backup is of PostgreSQL %d, and %s has version %d", dumpMajor, who, major), "install version %d or a newer one", dumpMajor)
}

// prepareSurvivor prepares r to restore only the database, for a coordinator whose machine
// has survived. The argument is the installation on that machine. It is an error if that
// installation has an intact private database that is not being moved, does not fit the
// backup, or (except in a dry run) is running.
//
// It sets r.keepsFiles and r.result.Existing. It clears r.result.Moved if the backup
// replaces a damaged database, because that is not a planned move.
func (r *restore) prepareSurvivor(ctx context.Context, here setup.Existing) error {
	if r.replacesDatabase {
		r.result.Moved = false
		if err := r.checkHasDump(here); err != nil {
			return err
		}
	} else if here.PrivateDatabase() && !r.result.Moved {
		return failure.Advise(failure.Usagef("the installation in %s has its own database, which may be newer than the backup", here.Public("")),
			"to move that database, begin with reprosign restore --prepare --database; nothing was changed")
	}
	// The backup's policies must fit the policy that this machine trusts.
	if _, err := withPinned(here, envelopes(r.policies)); err != nil {
		return failure.Advise(err, "use a backup of the installation in %s; nothing was changed", here.Public(""))
	}
	r.keepsFiles = true
	r.result.Existing = here
	if r.DryRun {
		return nil
	}
	return checkStopped(ctx, here, database{}, "dashboard")
}

// loadSeparate loads the backup's database into the server of r.admin, and configures the
// machine to use it.
func (r *restore) loadSeparate(ctx context.Context, in setup.Existing) error {
	db := separateDatabase(r.admin.Owner())
	if !r.loaded {
		r.Note("restoring the database to %s", r.admin.Address.Host)
		if err := in.UseDatabase(ctx, r.admin); err != nil {
			return err
		}
		// Read the backup again to load its dump, and skip its files.
		if err := r.readAgain(ctx, func(dump io.Reader) error { return db.load(ctx, dump) }, func(entry) error { return nil }); err != nil {
			return err
		}
	}
	var output strings.Builder
	if err := r.admin.Migrate(ctx, &output); err != nil {
		return fmt.Errorf("%w: %s", err, output.String())
	}
	// Mark the tasks of unfinished releases for sending again.
	if _, err := db.query(ctx, afterLoad); err != nil {
		return err
	}
	// Rename the former private database, if there is one. If old settings started it
	// again, it would fork the log.
	former := in.Data.Database()
	if err := os.Rename(former, former+".moved"); err != nil {
		return osfile.IgnoreMissing(err)
	}
	r.Hint("%s.moved is no longer used, and holds secret votes; delete it after the next backup", former)
	return nil
}

// rejoin reconnects a restored coordinator to a separate database that has outlived it, and
// allows the installation to start. If that database lacks entries, rejoin fails rather
// than begin a new log, because a newer copy of the database may exist.
//
// If the log's key has changed since the backup, rejoin only warns. Another restore may
// have begun a new log, which can rightly be shorter than the backup's.
func (r *restore) rejoin(ctx context.Context, in setup.Existing) error {
	db, err := openDatabase(ctx, in)
	if err != nil {
		return err
	}
	// examine sets Before (the newest policy), Entries and Lost in r.result.
	if _, err := r.examine(ctx, &r.result, db); err != nil {
		return err
	}
	logKeyChanged := r.result.Before.Log.Key.Fingerprint() != r.logKey.Fingerprint()
	// The log had at least as many entries as the backup, a witness or the evidence shows.
	if known := max(r.manifest.Entries, r.result.Lost.Size); r.result.Entries < known && !logKeyChanged {
		return failure.Advise(fmt.Errorf("the database has %d entries of the log, which had at least %d", r.result.Entries, known),
			"put its newest copy back; if that is lost, stop all coordinators and run %s", inPlaceCommand(in.Place))
	}
	if logKeyChanged {
		r.Warn("the log's key has changed since the backup; join with a new invitation from another coordinator, or, if there is none, stop this one and run %s", inPlaceCommand(in.Place))
	}
	r.result.Lost = Lost{} // The log continues, so there is no loss to report.
	return unblock(in)
}

// openRecovered opens the installation's database. If adminDSNFile is not empty, it has an
// admin's connection string, and the recovered copy on that server is opened instead.
// Calling switchToDB then points the settings to that copy. Otherwise switchToDB does
// nothing.
func openRecovered(ctx context.Context, in setup.Existing, adminDSNFile string) (_ database, switchToDB func() error, _ error) {
	if adminDSNFile == "" {
		db, err := openDatabase(ctx, in)
		return db, func() error { return nil }, err
	}
	if in.PrivateDatabase() {
		return database{}, nil, failure.Advise(failure.Usagef("--in-place --database is for the recovered copy of a separate database"),
			"to move this installation's own database, begin with reprosign restore --prepare --database")
	}
	admin, err := pgexternal.ReadAdmin(adminDSNFile)
	if err != nil {
		return database{}, nil, err
	}
	client, switchToDB, err := in.FindDatabase(ctx, admin)
	return separateDatabase(client), switchToDB, err
}

package setup

import (
	"bytes"
	"context"
	"os"

	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// readServers validates the flags for a separate bus, which is a NATS server that the
// coordinator does not run itself. If the database is separate, it reads the login of its
// admin into o.admin and o.Answers.Database.
func (o *InitOptions) readServers() (err error) {
	if o.BusCA != "" && o.Answers.OwnBus() {
		return failure.Usagef("--bus-ca requires --bus")
	}
	// Return if the flags are invalid, or if there is no database login to read. In the
	// second case, failure.New returns nil.
	if err := o.Answers.checkBus(); err != nil || o.Database == "" {
		return failure.New(failure.Usage, err)
	}
	o.admin, err = pgexternal.ReadAdmin(o.Database)
	o.Answers.Database = o.admin.Address
	return err
}

// checkServerFlags returns an error if given, the answers from the flags, names another bus
// or database than a, the answers of the existing installation.
func (a Answers) checkServerFlags(given Answers) error {
	if !given.OwnBus() && given.Bus != a.Bus {
		return failure.Advise(failure.Usagef("--bus is %s, but this installation has %s", given.Bus, a.BusURL()), "reprosign address --bus changes it")
	}
	if !given.OwnDatabase() && given.Database != a.Database {
		return failure.Advise(failure.Usagef("--database names other servers than this installation has"),
			"reprosign backup and reprosign restore --database move a database")
	}
	return nil
}

// checkGivenBusCA returns an error if the CA certificate in file differs from the installed
// certificate, because init would ignore it. It returns nil if none is installed yet.
func (in Installation) checkGivenBusCA(file string) error {
	stored, err := os.ReadFile(in.busCertificate())
	if file == "" || err != nil {
		return osfile.IgnoreMissing(err)
	}
	given, err := config.ReadAuthority(file)
	if err != nil || bytes.Equal(given, stored) {
		return err
	}
	return failure.Advise(failure.Usagef("--bus-ca differs from %s", in.busCertificate()), "omit the flag; reprosign address --bus URLS --bus-ca FILE changes the authority")
}

// planServers checks the separate bus and database servers, and sets the fields busCA and
// access of in, which are needed to connect to them. It changes no file and no server.
func (i Installer) planServers(ctx context.Context, in *Installation, o InitOptions) (err error) {
	if !in.OwnBus() && !osfile.NameExists(in.busCertificate()) {
		if in.busCA, err = in.readBusCA(o.BusCA); err != nil {
			return err
		}
	}
	if in.OwnDatabase() {
		return nil
	}
	if o.Database == "" {
		return failure.Usagef("this installation was started with --database; pass the flag again")
	}
	if in.access, err = in.planDatabase(ctx, o.admin); err != nil {
		return err
	}
	risks, err := o.admin.Risks(ctx)
	if risks.NoFsync {
		i.Warn("PostgreSQL runs with fsync = off, so a crash of its machine can lose entries and end the log; set fsync = on")
	}
	if risks.NoStandby { // Warn even for a single host, whose name may stand for a whole cluster.
		i.Warn("PostgreSQL waits for no standby, so a failover can lose entries and end the log; if it has standbys, set synchronous_standby_names")
	}
	return err
}

// createDatabase creates the roles, the database and the tables on a separate server.
func (i Installer) createDatabase(ctx context.Context, in Installation, admin pgexternal.Admin) error {
	if in.OwnDatabase() {
		return nil
	}
	i.Note("creating the database on %s", in.Database.Host)
	if err := in.access.create(ctx, admin); err != nil {
		return err
	}
	return admin.Migrate(ctx, i.Output)
}

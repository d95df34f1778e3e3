package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// passfile is the name of the file, and of the systemd credential, with a process's
// password for the database.
const passfile = "pgpass"

// databaseAccess is what the coordinator and the dashboard need to use a separate
// PostgreSQL server, instead of the private one that the coordinator can run.
type databaseAccess struct {
	Address   pgexternal.Address   `json:"address"`
	CA        string               `json:"ca,omitzero"` // PEM
	Passwords pgexternal.Passwords `json:"passwords"`
}

// OwnDatabase reports whether the coordinator runs a private PostgreSQL.
func (a Answers) OwnDatabase() bool { return a.Database == pgexternal.Address{} }

func (p Place) databaseCA() string { return p.Public("database-ca.pem") }

// dsn returns the setting database.dsn of the coordinator or the dashboard.
func (p Place) dsn(at pgexternal.Address, process string) string {
	login := pgexternal.CoordinatorLogin
	if process == dashboardName {
		login = pgexternal.DashboardLogin
	}
	return at.DSN(login, p.databaseCA(), filepath.Join(p.credentials(process), passfile))
}

// DatabasePasswords reads the stored passwords for a separate database. A password whose
// file is missing is empty.
func (p Place) DatabasePasswords() (pgexternal.Passwords, error) {
	coordinator, coordinatorErr := pgexternal.ReadPassword(p.Private(coordinatorName, passfile), pgexternal.CoordinatorLogin)
	dashboard, dashboardErr := pgexternal.ReadPassword(p.Private(dashboardName, passfile), pgexternal.DashboardLogin)
	return pgexternal.Passwords{Coordinator: coordinator, Dashboard: dashboard},
		errors.Join(osfile.IgnoreMissing(coordinatorErr), osfile.IgnoreMissing(dashboardErr))
}

// planDatabase checks that the server to which admin logs in can hold the installation, and
// returns the access data for it. It changes nothing. It reuses stored passwords, because
// they prove that existing roles were created by an interrupted run of this installation.
func (p Place) planDatabase(ctx context.Context, admin pgexternal.Admin) (databaseAccess, error) {
	stored, err := p.DatabasePasswords()
	if err != nil {
		return databaseAccess{}, err
	}
	passwords := pgexternal.NewPasswords()
	passwords.Coordinator = cmp.Or(stored.Coordinator, passwords.Coordinator)
	passwords.Dashboard = cmp.Or(stored.Dashboard, passwords.Dashboard)
	return databaseAccess{admin.Address, string(admin.CA), passwords}, admin.Check(ctx, passwords)
}

func (d databaseAccess) check(ctx context.Context) error {
	return d.Address.CheckLogins(ctx, []byte(d.CA), d.Passwords)
}

// create creates the roles and the empty database, and then checks that the logins work.
func (d databaseAccess) create(ctx context.Context, admin pgexternal.Admin) error {
	if err := admin.Create(ctx, d.Passwords); err != nil {
		return err
	}
	return d.check(ctx)
}

func (d databaseAccess) files(p Place) []File {
	files := []File{
		{p.Private(coordinatorName, passfile), "password of the coordinator for the database", private, fixed(pgexternal.Passfile(pgexternal.CoordinatorLogin, d.Passwords.Coordinator))},
		{p.Private(dashboardName, passfile), "password of the dashboard for the database", private, fixed(pgexternal.Passfile(pgexternal.DashboardLogin, d.Passwords.Dashboard))},
	}
	if d.Address.TLS() {
		files = append(files, File{p.databaseCA(), "certificate authority of the database", public, fixed(d.CA)})
	}
	if p.System() {
		files = append(files, backupDropIn())
	}
	return files
}

// databaseDirectories returns the directories that the files of a [databaseAccess] need.
func (p Place) databaseDirectories() []Directory {
	list := []Directory{{p.Private(coordinatorName, ""), privateDir}, {p.Private(dashboardName, ""), privateDir}}
	if p.System() {
		list = append(list, Directory{filepath.Dir(backupDropIn().Path), publicDir})
	}
	return list
}

// UseDatabase switches the coordinator and the dashboard of p to admin's server, which must
// pass [pgexternal.Admin.CheckVacant], and creates the roles and an empty database there. It
// can be called again. It generates new passwords, so that a coordinator from before a
// restore cannot log in and continue the log with the old key.
func (p Place) UseDatabase(ctx context.Context, admin pgexternal.Admin) error {
	access := databaseAccess{admin.Address, string(admin.CA), pgexternal.NewPasswords()}
	// Roles that are left from an earlier installation get the new passwords.
	if err := admin.TakeOver(ctx, access.Passwords); err != nil {
		return err
	}
	if err := p.switchDatabase(ctx, access); err != nil {
		return err
	}
	return access.create(ctx, admin)
}

// FindDatabase prepares a switch to admin's server, which already has a copy of the
// database, with the same passwords. It returns a client with the coordinator's login on
// that server, and the function use, which changes the settings of p to that server.
func (p Place) FindDatabase(ctx context.Context, admin pgexternal.Admin) (_ pgexternal.Client, use func() error, _ error) {
	passwords, err := p.DatabasePasswords()
	use = func() error {
		return p.switchDatabase(ctx, databaseAccess{admin.Address, string(admin.CA), passwords})
	}
	return admin.Coordinator(passwords), use, err
}

// switchDatabase rewrites the passfiles, the settings and the stored [Answers] of p for the
// database d, and removes the systemd drop-ins of a private database.
func (p Place) switchDatabase(ctx context.Context, d databaseAccess) error {
	files, err := contentsOf(ctx, d.files(p))
	if err != nil {
		return err
	}
	if err := (Plan{Directories: p.databaseDirectories()}).MakeDirectories(); err != nil {
		return err
	}
	for _, process := range []string{coordinatorName, dashboardName} {
		found, err := p.readExisting([]string{process + ".toml"})
		if err != nil {
			return err
		}
		for _, f := range found {
			f.setDSN(p.dsn(d.Address, process))
			if f.err != nil {
				return f.err
			}
			files = append(files, f.content())
		}
	}
	answers, err := p.editAnswers(func(a *Answers) { a.Database = d.Address })
	if err != nil {
		return err
	}
	if p.System() {
		for _, f := range ownDatabaseDropIns() {
			if err := osfile.IgnoreMissing(os.Remove(f.Path)); err != nil {
				return err
			}
		}
	}
	_, err = rewrite(append(files, answers...)...)
	return err
}

// setDSN sets database.dsn and clears database.dsn_file. It adds the table if it is
// missing, as in the settings for a private database.
func (f *settingsFile) setDSN(dsn string) {
	if !bytes.Contains(f.text, []byte("[database]")) && f.get("database.dsn")+f.get("database.dsn_file") == "" {
		f.parse(append(f.text, "\n[database]\ndsn = ''\n"...))
	}
	f.set("database.dsn", dsn)
	f.set("database.dsn_file", "")
}

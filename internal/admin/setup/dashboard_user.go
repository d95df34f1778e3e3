package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// readerSocket is the directory of the socket through which the dashboard's Unix user
// reaches the coordinator's PostgreSQL, with a read-only login.
const readerSocket = "/run/reprosign-database"

// readerDSN is the dashboard's connection string. It needs no password, because the
// permissions of readerSocket protect the login.
const readerDSN = "host=" + readerSocket + " user=reprosign_dashboard_login dbname=reprosign sslmode=disable"

// readerDropIn is the systemd drop-in that makes the coordinator's unit provide
// readerSocket.
const readerDropIn = `# The dashboard's user reaches the coordinator's PostgreSQL here, and only with its read-only login.
# Remove this file when the database has a server of its own.
[Service]
ExecStartPre=+/usr/bin/install -d -m 750 -o reprosign-coordinator -g reprosign-dashboard ` + readerSocket + `
ReadWritePaths=-` + readerSocket + `
Environment=REPROSIGN_DATABASE_READER_SOCKET=` + readerSocket + "\n"

// dashboardDropIn is the systemd drop-in that stops the dashboard's unit from loading a
// password file.
const dashboardDropIn = `# The coordinator's PostgreSQL requires no password. Remove this file when the database has a server of its own.
[Service]
LoadCredential=
`

var (
	readerDropInFile    = filepath.Join(unitPath, "reprosign-coordinator.service.d", "dashboard.conf")
	dashboardDropInFile = filepath.Join(unitPath, "reprosign-dashboard.service.d", dropIn)
)

// sharedUser, sharedComment and sharedDSN match the configuration of an older installation,
// in which the dashboard runs as the coordinator's user, and so can log in as the
// database's superuser. ownDSN matches settings that already have a dsn.
var (
	sharedUser    = regexp.MustCompile(`(?m)^User=reprosign-coordinator[ \t]*\n`)
	sharedComment = regexp.MustCompile(`(?m)^# Only the coordinator's user can reach its PostgreSQL\.`)
	sharedDSN     = regexp.MustCompile(`(?m)^dsn_file *= *["']/var/lib/reprosign-coordinator/dashboard\.dsn["']`)
	ownDSN        = regexp.MustCompile(`(?m)^dsn *= *["']`)
)

// DashboardSharesUser reports whether systemd runs the dashboard as the coordinator's user.
// [SeparateDashboard] fixes that.
func DashboardSharesUser() bool {
	unit, err := os.ReadFile(dashboardDropInFile)
	return err == nil && sharedUser.Match(unit)
}

// SeparateDashboard gives the dashboard of a systemd installation its own user. It returns
// the files that it changed, or none if there is nothing to do. It keeps the operator's
// additions to these files. The change takes effect when systemd has reloaded its units and
// restarted the coordinator and the dashboard.
func SeparateDashboard() ([]string, error) {
	unit, err := os.ReadFile(dashboardDropInFile)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !sharedUser.Match(unit) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the dashboard's unit: %w", err)
	}
	path := Place{}.Public("dashboard.toml")
	settings, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the dashboard's configuration: %w", err)
	}
	files := []durable.File{{Path: readerDropInFile, Data: []byte(readerDropIn), Mode: public, IgnoreUmask: true}}
	switch {
	case sharedDSN.Match(settings):
		files = append(files, durable.File{Path: path, Data: sharedDSN.ReplaceAllLiteral(settings, []byte("dsn = '"+readerDSN+"'")), Mode: public, IgnoreUmask: true})
	case !ownDSN.Match(settings):
		return nil, failure.Advise(fmt.Errorf("the dashboard runs as the coordinator's user, and %s names its database in an unexpected way", path),
			"replace dsn_file there with dsn = '%s', and run reprosign upgrade again", readerDSN)
	}
	// Write the unit last: as long as it names the coordinator's user, the next run repeats
	// an interrupted one.
	unit = sharedComment.ReplaceAllLiteral(sharedUser.ReplaceAll(unit, nil), []byte("# The coordinator's PostgreSQL requires no password."))
	files = append(files, durable.File{Path: dashboardDropInFile, Data: unit, Mode: public, IgnoreUmask: true})
	return replacePublic(files)
}

// replacePublic writes the files of [SeparateDashboard], and returns their paths.
func replacePublic(files []durable.File) (paths []string, err error) {
	if err := errors.Join(durable.InstallDirectory(filepath.Dir(readerDropInFile), publicDir), durable.ReplaceAll(files...)); err != nil {
		return nil, failure.Advise(fmt.Errorf("giving the dashboard its own user: %w", err), "run reprosign upgrade again, as root")
	}
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return paths, nil
}

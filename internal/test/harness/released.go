package harness

import (
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// ReleasedDatabase is the name of the coordinator's database in a recording. A recording is
// a saved installation that a released version of reprosign made, and on which tests check
// upgrades.
const ReleasedDatabase = "reprosign"

// RestoreDatabase loads the file database.sql.gz of the directory recording into a new cluster.
// It returns the DSN of the database's owner.
func RestoreDatabase(t *testing.T, recording string, postgres *box.Postgres) (dsn string) {
	t.Helper()
	file, err := os.Open(filepath.Join(recording, "database.sql.gz"))
	testkit.Check(t, err)
	defer file.Close()
	dump, err := gzip.NewReader(file)
	testkit.Check(t, err)
	script, err := io.ReadAll(dump)
	testkit.Check(t, err)

	testkit.Check(t, postgres.EnsureDatabase(t.Context(), ReleasedDatabase))
	_, err = postgres.Query(t.Context(), ReleasedDatabase, string(script))
	testkit.Check(t, err)
	return postgres.DSN(ReleasedDatabase, "postgres")
}

// QuickStart is a recording of the quick start's installation, made with a released
// version. The README of internal/test/testdata/released describes its files.
type QuickStart struct {
	dir string
}

// QuickStartOf returns the recording of the version with the given commit, such as bdad4b2e.
func QuickStartOf(commit string) QuickStart {
	return QuickStart{dir: testkit.Path("internal/test/testdata/released", commit, "quickstart")}
}

// Stopped returns the time at which the recording ends. A simulated clock must not start earlier.
func (q QuickStart) Stopped(t *testing.T) time.Time {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(q.dir, "stopped.txt"))
	testkit.Check(t, err)
	stopped, err := time.Parse(time.RFC3339, strings.TrimSpace(string(text)))
	testkit.Check(t, err)
	return stopped
}

// placeQuickStart is a script that finishes setting up the unpacked recording in /home. %s
// is the path of the go command. As in other tests of guides, one Git repository is both
// the checkout and the project on GitHub.
const placeQuickStart = `sed -i 's#@DIR@#/home/reprosign#g; s#@GO@#%s#' reprosign/*.toml
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git config --global url.file:///home/.insteadOf https://github.com/example/
git clone -q widget.git widget
rm -r widget.git
cd widget
git branch --no-track gh-pages origin/gh-pages
git remote set-url origin https://github.com/example/widget
git config gpg.format ssh
git config user.signingKey /home/.ssh/id_ed25519`

// Restore unpacks the recording into /home, where the commands of the quick start would have put
// its files, and adds REPROSIGN_CONFIG to the environment of server. It starts no process.
//
// The server must be the first machine of [NewGuide], because the settings and CI's secret
// contain that machine's address.
func (q QuickStart) Restore(t *testing.T, server *Machine) {
	t.Helper()
	home := filepath.Join(server.Guide.Dir, "home")
	installation := filepath.Join(home, "reprosign")
	testkit.Check(t, os.Mkdir(installation, 0o711))
	Succeed(t, home, nil, "tar", "-xpzf", filepath.Join(q.dir, "outside.tar.gz"))
	Succeed(t, installation, nil, "tar", "-xpzf", filepath.Join(q.dir, "state.tar.gz"))
	q.restoreCluster(t, filepath.Join(installation, "state/coordinator/postgresql"))

	goCommand, err := exec.LookPath("go")
	testkit.Check(t, err)
	server.Run(t, fmt.Sprintf(placeQuickStart, goCommand))
	server.Env = append(server.Env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
}

// restoreCluster creates the coordinator's cluster in dir. It builds the cluster elsewhere and then
// moves it, because PostgreSQL runs as another user, who cannot enter the test's directory.
func (q QuickStart) restoreCluster(t *testing.T, dir string) {
	t.Helper()
	elsewhere, err := os.MkdirTemp("", "reprosign-released-") //nolint:usetesting // the parent of t.TempDir is private
	testkit.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(elsewhere) })

	postgres, err := box.StartPostgres(t.Context(), box.PostgresOptions{Dir: elsewhere})
	testkit.Check(t, err)
	RestoreDatabase(t, q.dir, postgres)
	testkit.Check(t, postgres.Stop())
	testkit.Check(t, os.Rename(elsewhere, dir))
}

// extendQuickStartKeys is a script that moves the expiry of the signing certificates ten
// years ahead.
const extendQuickStartKeys = `for certificate in reprosign/certificates/*.asc; do
	reprosign-signer key extend "$certificate" --until "$(date -I -d '10 years')" --config reprosign/signer.toml
done`

// StartRenewed restores the recording on server, extends its keys, starts it, and renews its
// policy. It is for tests with the real clock, by which keys and policy may have expired.
func (q QuickStart) StartRenewed(t *testing.T, server *Machine) {
	t.Helper()
	q.Restore(t, server)

	server.Start(t, "reprosign run reprosign softhsm")
	server.Ready(t)
	server.Run(t, extendQuickStartKeys)
	server.Interrupt(t)

	server.Start(t, "reprosign run reprosign")
	server.Run(t, "reprosign policy edit --renew --key reprosign/private/admin/example.pem --nats-patience "+testkit.Patience.String())
	server.Ready(t)
}

// These scripts print the versions of widget that a repository in the current directory lists.
const (
	listedForApt = `sed -n 's,^Filename: .*/widget_\(.*\)_all.deb$,\1,p' dists/stable/main/binary-amd64/Packages`
	listedForRPM = `zcat "$(grep -o 'repodata/[^"]*primary.xml.gz' repodata/repomd.xml)" | grep -oP '<version [^>]*ver="\K[^"]+'`
)

// WantWidgetVersions checks the versions of widget in the indexes for apt and rpm in dir, a
// directory on m. In want, the versions are sorted, and separated by spaces.
func WantWidgetVersions(t *testing.T, m *Machine, dir, want string) {
	t.Helper()
	for index, script := range map[string]string{"apt": listedForApt, "rpm": listedForRPM} {
		if got := m.Run(t, "cd "+dir+"\n"+script+" | sort | xargs echo -n"); got != want {
			t.Errorf("the index %s in %s lists %q, want %q", index, dir, got, want)
		}
	}
}

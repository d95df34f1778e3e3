package harness

import (
	"cmp"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// ReleasedDatabase is the name of the coordinator's database in a recording. A recording is
// a saved installation that a released version of reprosign made, and on which tests check
// upgrades.
const ReleasedDatabase = "reprosign"

// RestoreDatabase loads the file database.sql.gz of the directory recording into a new cluster.
// It returns the DSN of the database's owner.
func RestoreDatabase(t *testing.T, recording string, postgres *postgres.Postgres) (dsn string) {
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

// QuickStartOf returns the recording of the version with the given commit, such as 35ac18e54.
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
const placeQuickStart = `sed -i 's#@DIR@#/home/reprosign#g' reprosign/*.toml
sed -i 's#@DIR@#/home#g; s#@GO@#%s#' */*.toml
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git config --global url.file:///home/.insteadOf https://github.com/example/
for bare in *.git; do
	project=${bare%%.git}
	git clone -q $bare $project
	rm -r $bare
	git -C $project remote set-url origin https://github.com/example/$project
	git -C $project config gpg.format ssh
	git -C $project config user.signingKey /home/.ssh/id_ed25519
done
git -C widget branch --no-track gh-pages origin/gh-pages`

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

	postgres, err := postgres.StartPostgres(t.Context(), postgres.Options{Dir: elsewhere})
	testkit.Check(t, err)
	RestoreDatabase(t, q.dir, postgres)
	testkit.Check(t, postgres.Stop())
	testkit.Check(t, os.Rename(elsewhere, dir))
}

// Scripts for a recording that may have expired.
const (
	// extendQuickStartKeys moves the expiry of each signing certificate that has one ten years ahead.
	extendQuickStartKeys = `for certificate in reprosign/certificates/*.asc; do
	expiry=$(gpg --no-options --homedir /srv --show-keys --with-colons "$certificate" | grep ^pub | cut -d: -f7)
	if [ -n "$expiry" ]; then
		reprosign-signer key extend "$certificate" --until "$(date -I -d '10 years')" --config reprosign/signer.toml
	fi
done`

	// renewQuickStartPolicy signs with the keys of all admins.
	renewQuickStartPolicy = `reprosign policy edit --renew --yes $(printf ' --key %s' */private/admin/*.pem)`

	// commitExtendedKey puts the extended key for apt into the project's keyring/, because submit
	// refuses a new tag without it. The scripts there, and the directory trust, stay as recorded.
	commitExtendedKey = `cp -r trust /srv/extended
reprosign trust export --dir /srv/extended
cp /srv/extended/stable.apt.pgp /srv/extended/web/install/widget.sources widget/keyring
git -C widget commit -qam 'Extend the key'`
)

// StartRenewed calls [QuickStart.Restore] and [QuickStart.Renew].
func (q QuickStart) StartRenewed(t *testing.T, server *Machine) {
	t.Helper()
	q.Restore(t, server)
	q.Renew(t, server)
}

// Renew extends the keys of the stopped installation on server, and calls [QuickStart.Start].
// It is for tests with the real clock, by which keys and policy may have expired.
func (q QuickStart) Renew(t *testing.T, server *Machine) {
	t.Helper()
	server.Start(t, "reprosign run reprosign softhsm")
	server.Ready(t)
	server.Run(t, extendQuickStartKeys)
	server.Interrupt(t)

	q.Start(t, server)
	server.Run(t, commitExtendedKey)
}

// Start starts the restored installation on server, and renews its policy. It also starts the
// rebuilders of its partners: on the guide's machine "partners", or on server if there is none.
func (QuickStart) Start(t *testing.T, server *Machine) {
	t.Helper()
	server.Start(t, "reprosign run reprosign")
	server.Run(t, renewQuickStartPolicy+" --nats-patience "+testkit.Patience.String())
	server.Ready(t)

	m := cmp.Or(server.Guide.Machines["partners"], server)
	requests, err := filepath.Glob(filepath.Join(m.Guide.Dir, "home/*/request.txt"))
	testkit.Check(t, err)
	for _, request := range requests {
		m.Start(t, "env -u REPROSIGN_CONFIG reprosign run "+filepath.Base(filepath.Dir(request)))
	}
	m.Ready(t)
}

// These scripts print the versions of widget that a repository in the current directory lists.
const (
	listedForApt = `sed -n 's,^Filename: .*/widget_\(.*\)_all.deb$,\1,p' dists/stable/main/binary-amd64/Packages`
	listedForRPM = `zcat "$(grep -o 'repodata/[^"]*primary.xml.gz' repodata/repomd.xml)" | grep -oP '<location href="([^"]*/)?widget-\K[0-9][^-]*'`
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

//go:build long

package export_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
)

// webSystem is a system whose repository and installation page are on a web server. At first, oldKey signs the index.
type webSystem struct {
	*system
	url                string
	installCommands    string // as shown on the installation page
	oldKey, nextKey    string
	next               []byte
	truncatesDownloads atomic.Bool
}

func newWebSystem(t *testing.T, a *admins) *webSystem {
	s := &webSystem{system: &system{admins: a, work: workDir(t), usesLoopback: true}}
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(filepath.Join(s.work, "repo"))))
	mux.HandleFunc("/install/", func(w http.ResponseWriter, r *http.Request) {
		if s.truncatesDownloads.Load() {
			w.Header().Set("Content-Length", "1000")
			_, _ = w.Write([]byte("Types: deb\nUR"))
			return
		}
		http.FileServer(http.Dir(filepath.Join(s.dir, export.WebDir))).ServeHTTP(w, r)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.url = server.URL

	s.run(`mkdir -m 700 gnupg
echo disable-dirmngr >gnupg/gpg.conf
mkdir /etc/apt/keyrings /etc/apt/apt.conf.d /etc/apt/preferences.d
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf
: >/var/lib/dpkg/status`)
	const generate = "gpg --batch --passphrase '' --faked-system-time 20200101T000000 --quick-generate-key "
	var old []byte
	old, s.oldKey = s.certificate("old", generate+"'Old <old@example.org>' ed25519 sign never")
	s.next, s.nextKey = s.certificate("next", generate+"'Next <next@example.org>' ed25519 sign never")
	s.signIndexWith(s.oldKey)
	s.export(s.world.Certificate.Binary(), old)
	s.installCommands = strings.Join(s.exportWeb(export.Options{URLs: []string{s.url}}).Offers[0].Install, "\n")
	return s
}

// newAptWebSystem returns a webSystem that has released widget 1.0 from a tag.
func newAptWebSystem(t *testing.T) *webSystem {
	s := newWebSystem(t, newProject(t, "widget"))
	s.run(`mkdir -p widget/DEBIAN repo/dists/stable/main/binary-all
printf 'Package: widget\nVersion: 1.0\nArchitecture: all\nMaintainer: Example\nDescription: widget\n' >widget/DEBIAN/control
dpkg-deb --build widget repo`)
	s.release("1.0", s.oldKey)
	return s
}

// release publishes the keyring package of a tag with the exported keys.
func (s *webSystem) release(version, key string) {
	s.run("SOURCE_DATE_EPOCH=1 REPROSIGN_VERSION=" + version + " sh $TRUST/keyring/build repo")
	s.signIndex(key)
}

// signIndex writes the repository's index and signs it with key. It also removes apt's
// cached lists, because the server would report an index that was written within the same
// second as unmodified.
func (s *webSystem) signIndex(key string) {
	s.run(`rm -rf /var/lib/apt/lists/*
cd repo
list=main/binary-all/Packages
dpkg-scanpackages --multiversion . >dists/stable/$list
cd dists/stable
printf 'Suite: stable\nComponents: main\nArchitectures: all\nDate: %s\nSHA256:\n %s %s %s\n' \
	"$(date -Ru)" $(sha256sum <$list | cut -c -64) $(wc -c <$list) $list | gpg --clearsign -u ` + key + ` >InRelease`)
}

// aptUpgrade has no terminal and no input, so it fails if dpkg asks a question.
const aptUpgrade = "apt-get update --error-on=any\napt-get upgrade"

func (s *webSystem) wantUnknownKey(key string) {
	s.t.Helper()
	out, err := s.try(aptUpgrade)
	if err == nil {
		s.t.Fatalf("apt accepts an index by key %s:\n%s", key, out)
	}
	if !strings.Contains(out, key[len(key)-16:]) {
		s.t.Fatalf("apt does not miss key %s:\n%s", key, out)
	}
}

// upgradeThroughRotation requires that upgrades alone bring the next key and retire the old key.
func (s *webSystem) upgradeThroughRotation() {
	s.signIndexWith(s.oldKey, s.nextKey)
	s.export(s.next)
	s.release("1.1", s.oldKey)
	s.run(aptUpgrade)

	s.signIndexWith(s.nextKey)
	s.export()
	s.release("1.2", s.nextKey)
	s.run(aptUpgrade)

	s.signIndex(s.oldKey)
	s.wantUnknownKey(s.oldKey)
}

// downgradeKeyring follows the advice of a rollback after a rotation, which must not undo the rotation.
func (s *webSystem) downgradeKeyring() {
	s.signIndex(s.nextKey)
	s.run("apt-get update --error-on=any\napt-get install --allow-downgrades widget-keyring=1.0")
	s.signIndex(s.nextKey)
	s.run("apt-get update --error-on=any")

	s.signIndex(s.oldKey)
	s.wantUnknownKey(s.oldKey)
}

func TestLongTheTwoLinesLastThroughARotation(t *testing.T) {
	t.Parallel()
	s := newAptWebSystem(t)
	s.run(s.installCommands)
	s.run("echo '# an edit' >>/etc/apt/sources.list.d/widget.sources")
	s.upgradeThroughRotation()
	s.downgradeKeyring()
	s.run("grep -x '# an edit' /etc/apt/sources.list.d/widget.sources")
	s.run("apt-get purge widget-keyring\ntest ! -e /etc/apt/sources.list.d/widget.sources")
}

func TestLongTheKeyringPackageAlsoServesTheEntryOfTheLongerLines(t *testing.T) {
	t.Parallel()
	s := newAptWebSystem(t)
	lines := s.export().Users.Repositories[0].Lines
	withoutCheck := strings.Join(lines[:len(lines)-1], "\n")
	s.run("cd $TRUST\nrepository=" + s.url + "\n" + withoutCheck + "\napt-get install widget-keyring")
	s.upgradeThroughRotation()
	s.downgradeKeyring()
}

func TestLongRepeatingTheLinesRepairsAMissedRotationEvenWithAnOlderPackage(t *testing.T) {
	t.Parallel()
	s := newAptWebSystem(t)
	s.run(s.installCommands)
	s.release("1.1", s.nextKey) // This package still has only the old key.
	s.signIndexWith(s.nextKey)
	s.export(s.next)
	s.wantUnknownKey(s.nextKey)

	s.run(s.installCommands)
	s.signIndex(s.nextKey)
	s.run(aptUpgrade)
}

func TestLongAFailedDownloadLeavesAptWorking(t *testing.T) {
	t.Parallel()
	s := newAptWebSystem(t)
	if out, err := s.try(strings.Replace(s.installCommands, "/install/", "/mistyped/", 1)); err == nil {
		t.Errorf("the lines succeed with a mistyped URL:\n%s", out)
	}
	s.run(aptUpgrade)

	s.run(s.installCommands)
	s.truncatesDownloads.Store(true)
	s.run(s.installCommands)
	s.run("cmp $TRUST/web/install/widget.sources /etc/apt/sources.list.d/widget.sources")
}

func TestLongTheTwoLinesInstallTheKeyringPackageForPacman(t *testing.T) {
	t.Parallel()
	s := newWebSystem(t, newAdmins(t, evidencetest.Options{Index: policy.IndexPacman}))
	pacman := clients[policy.IndexPacman]
	s.run("KEY=" + s.oldKey + "\n" + pacman.publish)
	withoutKeys, _, _ := strings.Cut(pacman.setUp, "pacman-key --add")
	s.run(withoutKeys + `printf '[options]\nArchitecture = auto\n' >/etc/pacman.conf`)

	s.truncatesDownloads.Store(true)
	if out, err := s.try(s.installCommands); err == nil {
		t.Errorf("the lines succeed without the key:\n%s", out)
	}
	s.run(`test -z "$(pacman-conf --repo-list)"`)

	s.truncatesDownloads.Store(false)
	s.run(s.installCommands + " --noconfirm\npacman -Q log.example.org-stable.main-keyring")
}

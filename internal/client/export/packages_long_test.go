//go:build long

package export_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// system is a client and its repository. Its changes to /etc, /usr and /var stay in a directory of the test.
type system struct {
	*admins
	work string
	// usesLoopback lets scripts reach a server of the test. Otherwise they have no network.
	usesLoopback bool
}

// scratch precedes each script. Each command has its own line, so that sh -e stops at a failure.
// pacman-key reads a different directory on Debian than on Arch Linux. Through /run/user, parallel
// tests would share the gpg-agent of pacman's keyring.
const scratch = `mount --make-rprivate /
if [ -d /run/user ]; then mount -t tmpfs -o ro none /run/user; fi
for d in etc usr var; do
	mkdir -p $d $d.work
	mount -t overlay none -o lowerdir=/$d,upperdir=$PWD/$d,workdir=$PWD/$d.work /$d
done
mkdir -p keyrings apt/sources.list.d /usr/share/pacman/keyrings
mount --bind keyrings /usr/share/keyrings
mount --bind keyrings /usr/share/pacman/keyrings
mount --bind apt /etc/apt
trap 'gpgconf --kill all; gpgconf --homedir /etc/pacman.d/gnupg --kill all' EXIT
`

func (s *system) try(script string) (string, error) {
	args := []string{"--mount"}
	if !s.usesLoopback {
		args = append(args, "--net")
	}
	c := exec.Command("unshare", append(args, "sh", "-ec", scratch+script)...)
	c.Dir, c.Env = s.work, []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "GNUPGHOME=" + s.work + "/gnupg", "TRUST=" + s.dir}
	out, err := c.CombinedOutput()
	return string(out), err
}

func (s *system) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		s.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return out
}

// certificate returns what gpg exports of a key after a script, and its fingerprint.
func (s *system) certificate(name, script string) ([]byte, string) {
	s.t.Helper()
	s.run(script + "\ngpg --export " + name + "@example.org >" + name + ".pgp")
	data, err := os.ReadFile(filepath.Join(s.work, name+".pgp"))
	testkit.Check(s.t, err)
	fingerprints, err := openpgp.Fingerprints(data)
	testkit.Check(s.t, err)
	return data, fingerprints[0]
}

// client is how a package manager is driven. publish builds the keyring package from $TRUST, and has $KEY sign the index.
type client struct{ publish, setUp, upgrade, keys string }

var clients = map[policy.IndexFormat]client{
	policy.IndexApt: {
		publish: `rm -rf one two repo
mkdir one two repo
(cd one && dpkg-source -x $TRUST/debian/*.dsc source && cd source && dpkg-buildpackage -b --no-sign)
(umask 077 && cd two && dpkg-source -x $TRUST/debian/*.dsc other && cd other && dpkg-buildpackage -b --no-sign)
cmp one/*.deb two/*.deb
cd repo
cp ../one/*.deb .
dpkg-scanpackages . >Packages
printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" $(sha256sum <Packages | cut -c -64) $(wc -c <Packages) | gpg --clearsign -u $KEY >InRelease`,
		setUp: `dpkg -i repo/*.deb
echo "deb [signed-by=/usr/share/keyrings/log.example.org-stable.main.gpg] file:$PWD/repo ./" >/etc/apt/sources.list`,
		upgrade: `rm -rf /var/lib/apt/lists/*
apt-get -o APT::Sandbox::User=root --error-on=any update
apt-get -o APT::Sandbox::User=root -y upgrade`,
		keys: `gpg --show-keys --with-colons /usr/share/keyrings/log.example.org-stable.main.gpg`,
	},
	policy.IndexPacman: {
		publish: `rm -rf repo /var/build
mkdir repo
cp -R $TRUST/pacman/log.example.org-stable.main-keyring /var/build
chown -R nobody /var/build
(cd /var/build && PKGEXT=.pkg.tar.gz setpriv --reuid nobody --regid nogroup --clear-groups makepkg)
cd repo
cp /var/build/*.pkg.tar.gz .
repo-add main.db.tar.gz *.pkg.tar.gz
gpg --detach-sign -u $KEY -o main.db.sig main.db`,
		setUp: `printf '[options]\nArchitecture = auto\n[main]\nSigLevel = PackageNever DatabaseRequired\nServer = file://%s/repo\n' $PWD >/etc/pacman.conf
rm -rf /etc/pacman.d/gnupg /var/lib/pacman
mkdir -p /var/lib/pacman
mkdir -p -m 700 /etc/pacman.d/gnupg
echo disable-dirmngr >/etc/pacman.d/gnupg/gpg.conf
gpg --homedir /etc/pacman.d/gnupg --batch --passphrase '' --quick-generate-key pacman@localhost ed25519 cert never
pacman-key --init
pacman-key --add $TRUST/stable.main.pgp
pacman-key --lsign-key old@example.org
pacman --noconfirm -Sy log.example.org-stable.main-keyring`,
		upgrade: `pacman --noconfirm -Syyu`,
		keys:    `gpg --homedir /etc/pacman.d/gnupg --list-keys --with-colons`,
	},
}

func TestLongAnUpgradeBringsTheExtendedAndTheNextKeyAndRetiresTheOld(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Fatal("only root can mount; run this test as root")
	}
	for format, c := range clients {
		t.Run(string(format), func(t *testing.T) {
			t.Parallel()
			s := &system{admins: newAdmins(t, evidencetest.Options{Index: format}), work: workDir(t)}
			const generate = "gpg --batch --passphrase '' --faked-system-time 20200101T000000 --quick-generate-key "
			s.run("mkdir -m 700 gnupg\necho disable-dirmngr >gnupg/gpg.conf")
			old, oldKey := s.certificate("old", generate+"'Old <old@example.org>' ed25519 sign 70y")
			next, nextKey := s.certificate("next", generate+"'Next <next@example.org>' ed25519 sign 70y")
			publish := func(key string) { s.run("KEY=" + key + "\n" + c.publish) }

			s.signIndexWith(oldKey)
			s.export(s.world.Certificate.Binary(), old)
			publish(oldKey)
			s.run(c.setUp)

			extended, _ := s.certificate("old", "gpg --faked-system-time 20210101T000000 --quick-set-expire "+oldKey+" 21000101T000000")
			s.export(extended)
			publish(oldKey)
			if keys := s.run(c.upgrade + "\n" + c.keys); !strings.Contains(keys, ":4102444800:") {
				t.Errorf("the client's key does not expire in 2100:\n%s", keys)
			}

			s.signIndexWith(oldKey, nextKey)
			s.export(next)
			publish(oldKey)
			s.run(c.upgrade)

			s.signIndexWith(nextKey)
			s.export()
			publish(nextKey)
			s.run(c.upgrade)

			publish(oldKey)
			if out, err := s.try(c.upgrade); err == nil || !strings.Contains(out, "NO_PUBKEY") && !strings.Contains(out, "is disabled") {
				t.Errorf("an index by the retired key is not refused for its key: %v\n%s", err, out)
			}
		})
	}
}

// workDir returns a directory that can hold the changes of an overlay, and has a path that is short
// enough for the socket of gpg-agent.
func workDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "keyring") //nolint:usetesting // see above
	testkit.Check(t, err)
	t.Cleanup(func() { testkit.Check(t, os.RemoveAll(dir)) })
	return dir
}

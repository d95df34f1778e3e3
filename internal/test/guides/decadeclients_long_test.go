//go:build long

package guides_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// asUser runs a script on a user's machine, where the keyring packages write to /usr/share/keyrings.
func asUser(t *testing.T, m *harness.Machine, script string) string {
	t.Helper()
	return m.Run(t, "umount /usr/share/keyrings\ntrap 'gpgconf --homedir /etc/pacman.d/gnupg --kill all' EXIT\n"+script)
}

// asOnArch makes pacman-key read the keyrings that packages install. Debian's pacman-key
// uses a different directory than Arch's.
const asOnArch = "mkdir -p /usr/share/pacman/keyrings\nmount --bind /usr/share/pacman/keyrings /usr/share/keyrings\n"

const aptKeyring = "/usr/share/keyrings/log.example.org-stable.apt.gpg"

// importKeys is a script that manually imports the current certificates into apt and
// pacman.
const importKeys = `cp /home/www/trust/stable.apt.pgp ` + aptKeyring + `
pacman-key --add /home/www/trust/stable.core.pgp
gpg --homedir /etc/pacman.d/gnupg --with-colons --show-keys /home/www/trust/stable.core.pgp | awk -F: '/^fpr/ { print $10 }' | xargs pacman-key --lsign-key
`

// setUpClients configures apt and pacman on m, enables the install-time checks, and
// installs the first packages. This is the only time that a user runs reprosign-verify by
// hand.
func setUpClients(t *testing.T, m *harness.Machine) {
	t.Helper()
	asUser(t, m, `rm -rf /etc/apt /var/lib/apt/lists/* /etc/pacman.d/gnupg /var/lib/pacman
mkdir -p /etc/apt/sources.list.d /etc/apt/preferences.d /etc/apt/apt.conf.d /etc/pacman.d/gnupg /var/lib/pacman
echo "deb [signed-by=`+aptKeyring+`] `+decadeWeb+`/apt stable main" >/etc/apt/sources.list
printf '[options]\nArchitecture = auto\n[core]\nSigLevel = PackageNever DatabaseRequired\nServer = `+decadeWeb+`/pacman\n' >/etc/pacman.conf
echo disable-dirmngr >/etc/pacman.d/gnupg/gpg.conf
pacman-key --init
`+importKeys+`
reprosign-verify enable debs --apt `+decadeWeb+`/apt --suite stable --trust `+decadeTrust+` --operators 2
reprosign-verify enable core --pacman core --suite stable --trust `+decadeTrust+`
apt-get --error-on=any update
apt-get --yes install hello log.example.org-keyring
`+asOnArch+`pacman --noconfirm -Sy hello log.example.org-stable.core-keyring`)
}

// upgrade upgrades m with apt and pacman, and checks that both install the newest hello. It
// also reinstalls a package from the first day with apt. It returns their output.
func (d *decadeFixture) upgrade(t *testing.T, m *harness.Machine) string {
	t.Helper()
	printed := asUser(t, m, `apt-get --error-on=any update
apt-get --yes upgrade
apt-get --yes install --reinstall unchanged
`+asOnArch+`pacman --noconfirm -Syu
echo "apt has $(cat /usr/bin/hello), pacman has $(cat /usr/share/hello)."`)
	harness.Expect(t, printed, fmt.Sprintf("apt has %d, pacman has %[1]d.", d.version))
	return printed
}

// upgradeChecked is like upgrade, and also checks that both hooks reported on the new
// release.
func (d *decadeFixture) upgradeChecked(t *testing.T, m *harness.Machine) {
	t.Helper()
	harness.Expect(t, d.upgrade(t, m), "2 operators", "not rebuilt")
}

// wakeSleeper upgrades a machine that has missed all policies since the first day. It has also
// missed the keyring packages of two rotations, so apt and pacman themselves need new certificates.
func (d *decadeFixture) wakeSleeper(t *testing.T) {
	t.Helper()
	asUser(t, d.sleeper, importKeys)
	d.upgradeChecked(t, d.sleeper)
}

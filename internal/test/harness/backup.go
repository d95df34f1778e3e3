package harness

import "testing"

// BackUp makes a backup of the machine's installation, without which reprosign doctor fails
// for the software HSM. dir is the installation's directory, or "" for the default.
func (m *Machine) BackUp(t *testing.T, dir string) {
	t.Helper()
	m.Run(t, `test -e /srv/backup-key || ssh-keygen -q -t ed25519 -N '' -f /srv/backup-key
reprosign backup /srv/backup.age --recipients-file /srv/backup-key.pub --dir '`+dir+"'")
}

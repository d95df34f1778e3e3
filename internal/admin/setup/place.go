package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Place determines where an installation keeps its files. The zero value is the system's
// directories.
type Place struct {
	// Dir holds everything, as an absolute path. If it is empty, files are where the systemd
	// units expect them: in /etc/reprosign and /var/lib.
	Dir string
	// Instance, if Dir is empty, names an additional installation for which this machine
	// runs a rebuilder.
	Instance string
}

// SystemSettings is where the units read their settings.
const SystemSettings = "/etc/reprosign"

// System reports whether systemd runs the processes.
func (p Place) System() bool { return p.Dir == "" }

// Public returns the path of the file name in the settings directory, or that directory
// itself if name is empty. It is for files without secrets.
func (p Place) Public(name string) string {
	if p.Instance != "" {
		return filepath.Join(instanceSettings, p.Instance, name)
	}
	if p.System() {
		return filepath.Join(SystemSettings, name)
	}
	return filepath.Join(p.Dir, name)
}

// Private returns the path of the secret file name in subdir of the private directory.
// subdir is a role or a topic, such as "signer" or "hsm". If name is empty, it returns that
// subdirectory.
func (p Place) Private(subdir, name string) string {
	return p.Public(filepath.Join("private", subdir, name))
}

// relative converts a result of [Place.Public] or [Place.Private] to a path relative to the
// settings directory.
func (p Place) relative(path string) string { return strings.TrimPrefix(path, p.Public("")+"/") }

// secretSetting returns the value by which a process's settings refer to a secret: the
// named systemd credential under systemd, and otherwise the path Private(subdir, name).
func (p Place) secretSetting(subdir, name, credential string) string {
	if p.System() {
		return "credential:" + credential
	}
	return p.Private(subdir, name)
}

// state returns the state directory of process, joined with the elements of name.
func (p Place) state(process string, name ...string) string {
	dir := filepath.Join(p.Dir, "state", process)
	if p.System() {
		dir = "/var/lib/reprosign-" + process
	}
	return filepath.Join(append([]string{dir}, name...)...)
}

// systemdRunDir exists if systemd manages the machine (sd_booted(3)).
const systemdRunDir = "/run/systemd/system"

// placeOf returns the place for the value dir of the flag --dir. An empty dir means the
// system's directories for root under systemd, and otherwise ./reprosign. A directory must
// be missing, be empty, or contain an installation.
func placeOf(dir string) (Place, error) {
	if dir == "" {
		if _, err := os.Stat(systemdRunDir); err == nil && os.Geteuid() == 0 {
			return Place{}, nil
		}
		dir = "reprosign"
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Place{}, fmt.Errorf("directory of the installation: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Place{}, fmt.Errorf("directory of the installation: %w", err)
	}
	marksInstallation := func(e fs.DirEntry) bool {
		return slices.Contains([]string{AnswersFile, ProcessesFile, "private"}, e.Name())
	}
	if len(entries) > 0 && !slices.ContainsFunc(entries, marksInstallation) {
		return Place{}, failure.Advise(failure.Usagef("directory %s contains other files", dir), "choose a new one with --dir")
	}
	return Place{Dir: dir}, nil
}

// SettingsOfKey returns the settings file for the reprosign command that belongs to the
// admin key in the file key. It returns "" if the key is not where init or join put it.
func SettingsOfKey(key string) string {
	dir, err := filepath.Abs(filepath.Dir(key))
	p := Place{Dir: filepath.Dir(filepath.Dir(dir))}
	if err != nil || dir != p.Private("admin", "") || !osfile.NameExists(p.Public(commandSettings)) {
		return ""
	}
	return p.Public(commandSettings)
}

// KeyOfSettings is the reverse of [SettingsOfKey]: it returns the file of the admin key
// that belongs to a settings file. It returns "" unless there is exactly one such key.
func KeyOfSettings(settingsPath string) string {
	dir := Place{Dir: filepath.Dir(settingsPath)}.Private("admin", "")
	if keys, _ := fs.Glob(os.DirFS(dir), "*.pem"); len(keys) == 1 {
		return filepath.Join(dir, keys[0])
	}
	return ""
}

// DirOfSettings returns the directory of the file settingsPath, in the form of
// [InitOptions].Dir. It returns "" if init did not create that directory, or if it is
// [SystemSettings].
func DirOfSettings(settingsPath string) string {
	dir := filepath.Dir(settingsPath)
	if settingsPath == "" || dir == SystemSettings || !osfile.NameExists(filepath.Join(dir, AnswersFile)) {
		return ""
	}
	return dir
}

// HSMSecrets returns the sealed file with the unlock, backup and administrator passphrases
// of the NetHSM. A sealed file is encrypted with a key that is split among several people.
func (p Place) HSMSecrets() string { return p.Private("hsm", "secrets.sealed") }

// HSMBackupPassphrase returns the file with the passphrase that encrypts the NetHSM's backups,
// in an installation without a sealed file.
func (p Place) HSMBackupPassphrase() string { return p.Private("hsm", "backup-passphrase") }

// HSMBackupUser returns the file with the passphrase of the NetHSM's user who makes backups.
func (p Place) HSMBackupUser() string { return p.Private("hsm-backup", "passphrase") }

// HSMBackupDue returns the file that exists from the start of a change of the NetHSM until its backup.
func (p Place) HSMBackupDue() string { return p.Private("hsm", "backup-due") }

// HSMRotating returns the file that exists while a rotation of the NetHSM's passphrases is unfinished.
func (p Place) HSMRotating() string { return p.Private("hsm", "rotating") }

// HSMDeviceID returns the file with the id of the NetHSM that was set up or restored.
func (p Place) HSMDeviceID() string { return p.Public("hsm-device-id") }

// HSMAdmin returns the file with the passphrase of the software HSM's administrator.
func (p Place) HSMAdmin() string { return p.Private("hsm", "admin") }

// HSMNamespaceAdmin returns the file with the passphrase of the HSM user who manages the
// signing keys.
func (p Place) HSMNamespaceAdmin() string { return p.Private("hsm", "namespace-admin") }

// HSMOperator returns the file with the passphrase or PIN with which the signer uses its
// device.
func (p Place) HSMOperator() string { return p.Private(signerName, "passphrase") }

// HSMAdminFiles returns the files that may hold passphrases of the NetHSM's administrators.
func (p Place) HSMAdminFiles() []string {
	return []string{p.HSMAdmin(), p.HSMNamespaceAdmin(), p.HSMBackupPassphrase()}
}

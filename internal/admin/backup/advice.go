package backup

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// identityName is the manual's name for the file with the age identity. It is a placeholder
// in advice, because no machine records the real name.
const identityName = "identity.txt"

// lastFile returns the shell-quoted path of the last backup of the installation at p, or a
// placeholder if that cannot be determined.
func lastFile(p setup.Place) string {
	last, err := Last(p)
	if err != nil {
		return "BACKUP"
	}
	return words.Shell(last.File)
}

// Advice returns the steps that back up the installation at p.
func Advice(p setup.Place) string {
	command, explanation := "reprosign backup backup.age", ""
	if !osfile.Exists(p.Public(RecipientsFile)) {
		command += " --recipients-file FILE"
		explanation = ", where FILE has your public key of SSH or age"
	}
	advice := fmt.Sprintf("run `%s%s`%s, and copy backup.age to another machine (docs/operate/backup.md)", command, dirFlag(p), explanation)
	if p.System() {
		advice += "; if reprosign-backup.timer is enabled, `journalctl -u reprosign-backup` shows its last runs"
	}
	return advice
}

// dirFlag returns " --dir DIR" for p, or "" if p is the system-wide installation.
func dirFlag(p setup.Place) string {
	if p.System() {
		return ""
	}
	return " --dir " + words.Shell(p.Dir)
}

// ExtractCommand returns a shell command that restores file from the last backup of the
// installation at p. file must be below the settings directory. The installation can keep
// running.
func ExtractCommand(p setup.Place, file string) string {
	dir := p.Public("")
	member := settingsArea + "/" + strings.TrimPrefix(file, dir+string(filepath.Separator))
	return fmt.Sprintf("age -d -i %s %s | tar -xf - -C %s --strip-components=1 %s", identityName, lastFile(p), words.Shell(dir), words.Shell(member))
}

// DamagedDatabaseAdvice returns the recovery steps for a damaged private database, which is
// a PostgreSQL that the coordinator runs itself. state is the coordinator's state
// directory.
func DamagedDatabaseAdvice(p setup.Place, state string) string {
	database := setup.Data{Coordinator: state}.Database()
	restore := fmt.Sprintf("`reprosign restore %s --identity %s%s`", lastFile(p), identityName, dirFlag(p))
	startEmpty := fmt.Sprintf("`mv %s %s` and `reprosign restore --in-place%s`", words.Shell(database), words.Shell(database+damagedSuffix), dirFlag(p))
	return fmt.Sprintf("if PostgreSQL's files are damaged or missing, stop the installation (%s), and replace only the database with %s; "+
		"without a backup, %s begin a next log that has none of the earlier entries (docs/operate/backup.md#the-private-database-is-damaged)",
		stopAdvice(p), restore, startEmpty)
}

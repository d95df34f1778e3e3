package backup

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// identityName is what the manual calls the file with the age identity. No machine records it.
const identityName = "identity.txt"

// lastFile returns the last backup of a place for a shell, or a placeholder if none is recorded.
func lastFile(p setup.Place) string {
	last, err := Last(p)
	if err != nil {
		return "BACKUP"
	}
	return words.Shell(last.File)
}

// ExtractCommand returns a shell command that puts one file back from the last backup of a place. The
// file must be below the directory of the settings. The installation can keep running.
func ExtractCommand(p setup.Place, file string) string {
	dir := p.Public("")
	member := settingsArea + "/" + strings.TrimPrefix(file, dir+string(filepath.Separator))
	return fmt.Sprintf("age -d -i %s %s | tar -xf - -C %s --strip-components=1 %s", identityName, lastFile(p), words.Shell(dir), words.Shell(member))
}

// DamagedDatabaseAdvice says how to go on if the private database in a coordinator's state
// directory is damaged.
func DamagedDatabaseAdvice(p setup.Place, state string) string {
	dirFlag := ""
	if !p.System() {
		dirFlag = " --dir " + words.Shell(p.Dir)
	}
	database := setup.Data{Coordinator: state}.Database()
	restore := fmt.Sprintf("`reprosign restore %s --identity %s%s`", lastFile(p), identityName, dirFlag)
	startEmpty := fmt.Sprintf("`mv %s %s` and `reprosign restore --in-place%s`", words.Shell(database), words.Shell(database+damagedSuffix), dirFlag)
	return fmt.Sprintf("if PostgreSQL's files are damaged or missing, stop the installation (%s), and replace only the database with %s; "+
		"without a backup, %s begin a next log that has none of the earlier entries (docs/operate/backup.md#the-private-database-is-damaged)",
		stopAdvice(p), restore, startEmpty)
}

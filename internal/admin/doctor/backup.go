package doctor

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/health"
)

// oldBackup is the age above which the last backup causes a warning. The timer makes a
// backup every day.
const oldBackup = 7 * 24 * time.Hour

const backupTime = "2006-01-02 15:04 UTC"

// examineBackup reports a problem if a key of the software HSM is in no backup, and
// otherwise the age of the last backup. Without such a key, a missing backup is only a
// note, because some installations are backed up by other means.
func (in installation) examineBackup(now time.Time) health.Finding {
	f := health.Finding{Topic: health.Backup, Advice: backup.Advice(in.Place)}
	last, err := backup.Last(in.Place)
	f.Text = "the last backup was made on " + last.Time.UTC().Format(backupTime)
	var unsaved []string
	for _, file := range last.MissingKeys(in.Place) {
		unsaved = append(unsaved, filepath.Base(file))
	}
	switch {
	case len(unsaved) > 0:
		f.Level = health.Problem
		f.Text = "no backup of this installation is known to contain the signing key of " + words.And(unsaved)
	case errors.Is(err, fs.ErrNotExist):
		f.Level = health.Note
		f.Text = "no backup was made since this installation was created or restored"
	case err != nil:
		f.Level = health.Warning
		f.Text = "the time of the last backup is not known"
		f.Detail = err.Error()
	case now.Sub(last.Time) > oldBackup:
		f.Level = health.Warning
	default:
		f.Level = health.OK
		f.Advice = ""
	}
	return f
}

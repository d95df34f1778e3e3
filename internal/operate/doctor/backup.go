package doctor

import (
	"errors"
	"io/fs"
	"time"

	"github.com/reprosign/reprosign/internal/operate/backup"
	"github.com/reprosign/reprosign/internal/service/health"
)

// oldBackup is the age from which the last backup is a warning. The timer makes one every day.
const oldBackup = 7 * 24 * time.Hour

const backupTime = "2006-01-02 15:04 UTC"

// examineBackup reports the age of the last backup. To have none is only a note: a new
// installation has none, and others are backed up in other ways.
func (in installation) examineBackup(now time.Time) health.Finding {
	f := health.Finding{Topic: health.Backup, Advice: "run `reprosign backup FILE --recipient age1…` every day (docs/operate/backup.md)"}
	if in.System() {
		f.Advice = "set up reprosign-backup.timer (docs/operate/backup.md); `journalctl -u reprosign-backup` says why it fails"
	}
	last, err := backup.Last(in.Place)
	f.Text = "the last backup was made on " + last.Time.UTC().Format(backupTime)
	switch {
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

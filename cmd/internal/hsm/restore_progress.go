package hsm

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
)

// restoreProgress is stored on disk from just before a backup is uploaded until the restore
// is finished. A restore accepts an already provisioned device only if this record exists.
type restoreProgress struct {
	URL    string                `json:"url"`
	Trust  string                `json:"trust"`
	Moved  bool                  `json:"moved"` // the settings had another URL or trust
	File   string                `json:"file"`
	SHA256 attest.Digest         `json:"sha256"` // of the file
	Backup hsmbackup.Description `json:"backup"`
}

func (d *Device) restoringFile() string { return d.place.Private("hsm", "restoring.json") }

// readRestoreProgress returns the record of an unfinished restore, or the zero value if
// there is none.
func (d *Device) readRestoreProgress() (p restoreProgress, err error) {
	const maxSize = 2 << 20
	data, err := userfile.ReadFile(d.restoringFile(), maxSize)
	if err == nil {
		err = json.Unmarshal(data, &p)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return p, fmt.Errorf("reading the unfinished restore in %s: %w", d.restoringFile(), err)
	}
	return p, nil
}

func (d *Device) writeRestoreProgress(p restoreProgress) error {
	data, err := json.Marshal(p)
	if err == nil {
		err = writePrivate(d.restoringFile(), string(data)+"\n")
	}
	if err != nil {
		return fmt.Errorf("noting the start of the restore: %w", err)
	}
	return nil
}

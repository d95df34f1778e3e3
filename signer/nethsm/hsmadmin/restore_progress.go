package hsmadmin

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
)

// restoreProgress describes an unfinished restore of a backup to a NetHSM. It is stored on
// disk from just before the backup is uploaded until the restore is finished or abandoned.
// A restore accepts an already provisioned device only if this record has its address.
type restoreProgress struct {
	// URL and Trust are the address and the TLS trust setting of the target device.
	URL    string                `json:"url"`
	Trust  string                `json:"trust"`
	Moved  bool                  `json:"moved"` // the restore changes the URL or trust in the signer's settings
	File   string                `json:"file"`
	SHA256 attest.Digest         `json:"sha256"` // the digest of the backup in File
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

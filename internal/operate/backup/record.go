package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

const recordName = "last.json"

// Record holds the time and the path of an installation's last backup.
type Record struct {
	Time time.Time `json:"time"`
	File string    `json:"file"`
}

// Last returns the record of the last backup. If none was made at this place, the error wraps
// [os.ErrNotExist].
func Last(place setup.Place) (r Record, err error) {
	data, err := os.ReadFile(filepath.Join(place.DefaultData().Backup, recordName))
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err != nil {
		return r, fmt.Errorf("reading the time of the last backup: %w", err)
	}
	return r, nil
}

func (r Record) store(data setup.Data) error {
	text, err := json.Marshal(r)
	if err == nil {
		err = durable.Install(filepath.Join(data.Backup, recordName), append(text, '\n'), public)
	}
	if err != nil {
		return fmt.Errorf("the backup is written, but recording its time failed: %w", err)
	}
	return nil
}

// lockBackups acquires the lock that lets only one backup or restore of an installation run
// at a time. It fails instead of waiting.
func lockBackups(data setup.Data) (*durable.Locked, error) {
	if err := durable.InstallDirectory(data.Backup, publicDir); err != nil {
		return nil, err
	}
	lock, err := durable.OpenAppend(filepath.Join(data.Backup, "lock"), private)
	if errors.Is(err, durable.ErrInUse) {
		return nil, failure.Advise(errors.New("another backup or restore of this installation is running"), "wait until it has ended")
	}
	return lock, err
}

package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

const recordName = "last.json"

// Record describes an installation's last backup.
type Record struct {
	Time time.Time `json:"time"`
	File string    `json:"file"`
	// Keys are the fingerprints of the certificates whose keys the backup has copied from
	// the software HSM.
	Keys []string `json:"keys,omitempty"`
}

// MissingKeys returns the sorted certificate files of the keys that the software HSM at
// place has, and that the backup lacks.
func (r Record) MissingKeys(place setup.Place) (files []string) {
	in, err := setup.ReadExisting(place)
	if err != nil { // The processes report faulty settings.
		return nil
	}
	for fingerprint, file := range softwareKeys(in) {
		if !slices.Contains(r.Keys, fingerprint) {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return files
}

// softwareKeys returns the files of the signer's certificates by their fingerprints, or nil
// unless the machine has a signer with the software HSM. It skips the files that it cannot
// read, which the signer reports.
func softwareKeys(in setup.Existing) map[string]string {
	s, err := setup.ReadSigner(in.Public(setup.SignerFile))
	if err != nil || in.Device() != "" {
		return nil
	}
	files := map[string]string{}
	for _, k := range slices.Concat(s.Uses().OpenPGP, s.Uses().SecureBoot) {
		if fingerprint, err := signingkey.Fingerprint(k.File); err == nil {
			files[fingerprint] = k.File
		}
	}
	return files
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

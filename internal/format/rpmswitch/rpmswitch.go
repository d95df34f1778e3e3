// Package rpmswitch stores the time from which a signer makes short signatures for rpm
// packages, if the signer has chosen that time itself. The setting
// short_rpm_signatures_from takes precedence over the stored time.
package rpmswitch

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

const (
	fileName = "short-rpm-signatures-from"
	maxFile  = 64 // bytes
)

// Read returns the time that is stored in the signer's state directory, or zero if there
// is none.
func Read(state string) (attest.Time, error) {
	path := filepath.Join(state, fileName)
	data, err := userfile.ReadFile(path, maxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	var from attest.Time
	if err == nil {
		err = from.UnmarshalText(bytes.TrimSpace(data))
	}
	if err != nil {
		return 0, fmt.Errorf("reading the time of the switch to short rpm signatures: %s: %w; copy the file from a backup", path, err)
	}
	return from, nil
}

// Write stores from durably in the signer's state directory.
func Write(state string, from attest.Time) error {
	if err := durable.Install(filepath.Join(state, fileName), []byte(from.String()+"\n"), 0o644); err != nil {
		return fmt.Errorf("storing the time of the switch to short rpm signatures: %w", err)
	}
	return nil
}

// Suggest returns a time for the switch of several signers. It is later than now, and so
// than all decisions with long signatures. It is rounded, so that the signers suggest the
// same time.
func Suggest(now time.Time) attest.Time {
	const step = 10 * time.Minute
	return attest.At(now.Truncate(step).Add(step))
}

// Step tells the admins how to make all signers switch at the time from.
func Step(from string) string {
	return fmt.Sprintf("set `short_rpm_signatures_from = %q` at the top of signer.toml on every signer, and restart the signers", from)
}

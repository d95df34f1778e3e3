package sealed

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// Read reads a sealed file, which may be a pipe or "-".
func Read(path string) (*File, error) {
	data, err := userfile.ReadFile(path, MaxFile)
	if err != nil {
		return nil, err
	}
	f, err := Parse(data)
	if err != nil {
		return nil, failure.Usagef("reading %s: %w", path, err)
	}
	return f, nil
}

// Save writes the sealed file atomically and durably. It replaces only the version that was
// opened or last saved, so that two commands do not undo each other's changes. A new file
// has mode 0600. A replaced file keeps its mode, and its owner as far as the user is
// permitted.
func (o *Opened) Save(path string) error {
	if err := o.save(path); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	o.stored = o.File
	return nil
}

func (o *Opened) save(path string) error {
	path = durable.Target(path) // resolve a symlink, or its target would keep the old content
	// Lock the directory, because the file itself is replaced. Some file systems have no
	// locks, so other errors are ignored. The comparison below then still detects all but
	// simultaneous changes.
	lock, err := durable.TryLock(filepath.Dir(path), durable.Directory)
	if errors.Is(err, durable.ErrInUse) {
		return failure.Advise(errors.New("another command is writing in its directory"), "retry")
	}
	if err == nil {
		defer lock.Close()
	}
	old, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return durable.File{Path: path, Data: o.File.Bytes(), Mode: 0o600, NoReplace: true}.Write()
	case err != nil:
		return err
	case o.stored == nil || !old.Mode().IsRegular():
		return failure.Advise(errors.New("it exists already and is not replaced"), "choose another name")
	}
	current, err := userfile.ReadFile(path, MaxFile)
	if err != nil {
		return err
	}
	if !bytes.Equal(current, o.stored.Bytes()) {
		return failure.Advise(errors.New("another command changed it after it was opened"), "run this command again")
	}
	return durable.File{Path: path, Data: o.File.Bytes(), Mode: 0o600, Preserve: true}.Write()
}

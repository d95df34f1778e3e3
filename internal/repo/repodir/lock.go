package repodir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// indexLock is the lock file that lets only one process at a time write an index. It is in
// the directory of indexes, which holds the successive versions of that index.
type indexLock struct {
	*durable.Locked

	created []string // the directories that were created for the file, innermost first
}

// lockIndexes locks the directory of indexes dir, and creates it if necessary. It returns [ErrInUse] if
// another process has the lock.
func lockIndexes(dir string) (*indexLock, error) {
	var missing []string
	for d := dir; !osfile.NameExists(d) && d != filepath.Dir(d); d = filepath.Dir(d) {
		missing = append(missing, d)
	}
	if err := webfile.MakeDirectory(dir); err != nil {
		return nil, err
	}
	file, err := durable.OpenAppend(filepath.Join(dir, "lock"), webfile.Mode)
	// ErrNotExist means that the previous holder of the lock has just removed the
	// directory.
	if errors.Is(err, durable.ErrInUse) || errors.Is(err, fs.ErrNotExist) {
		return nil, ErrInUse
	}
	if err != nil {
		return nil, err
	}
	return &indexLock{file, missing}, nil
}

// Close releases the lock. If nothing was stored beside the lock file, Close first removes
// the directories that were created for it, so that a rejected first index leaves nothing
// behind.
func (l *indexLock) Close() error {
	if l.created == nil {
		return l.Locked.Close()
	}
	// Errors are ignored: a path that cannot be removed is harmless, or belongs to another
	// index by now.
	if entries, _ := os.ReadDir(l.created[0]); len(entries) == 1 {
		_ = os.Remove(l.Name())
		for _, dir := range l.created {
			_ = os.Remove(dir)
		}
	}
	return l.Locked.Close()
}

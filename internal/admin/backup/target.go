package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// datedName is the name of a backup in a directory, as a layout of package time.
const datedName = "reprosign-20060102T150405Z.age"

// datedPattern matches names in the layout datedName, and the temporary files that an interrupted
// backup by an earlier version may have left.
var datedPattern = regexp.MustCompile(`^reprosign-\d{8}T\d{6}Z\.age(\.new)?$`)

// ageMagic begins every file that age has encrypted.
const ageMagic = "age-encryption.org/"

// target is the destination of a backup.
type target struct {
	file string // absolute
	// dated is true if the user named a directory, in which the file gets a name with the
	// time.
	dated bool
}

// targetOf returns the destination that o names for a backup made at now. It rejects a
// destination inside the installation at place, and an existing file that age has not
// encrypted.
func targetOf(o Options, place setup.Place, now time.Time) (t target, err error) {
	if t.file, err = filepath.Abs(o.File); err != nil {
		return t, err
	}
	info, err := os.Stat(t.file)
	t.dated = err == nil && info.IsDir()
	if t.dated {
		t.file = filepath.Join(t.file, now.Format(datedName))
	}
	switch {
	case o.Keep < 0, o.Keep > 0 && !t.dated:
		return t, failure.Usagef("--keep requires a positive number, and an existing directory for the backups")
	case place.Contains(t.file):
		return t, failure.Advise(failure.Usagef("%s is inside the installation", o.File), "choose a place outside %s, preferably on another disk", place.Public(""))
	// The file is new, so only its directory must exist.
	case errors.Is(err, fs.ErrNotExist):
		_, err = os.Stat(filepath.Dir(t.file))
	case err == nil && !t.dated && (!info.Mode().IsRegular() || !isAgeFile(t.file)):
		return t, failure.Advise(failure.Usagef("%s exists and is not a backup", o.File), "choose another name")
	}
	return t, failure.New(failure.Usage, err) // nil if err is nil
}

// isAgeFile reports whether file begins with [ageMagic].
func isAgeFile(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, len(ageMagic))
	_, err = io.ReadFull(f, start)
	return err == nil && string(start) == ageMagic
}

// write atomically replaces t.file with the output of fill, and returns its size in bytes.
func (t target) write(fill func(io.Writer) error) (int64, error) {
	// Remove the leftovers of interrupted writes. That may fail in a shared directory,
	// where they can be another user's.
	_ = durable.RemovePartial(filepath.Dir(t.file))
	err := durable.File{Path: t.file, Mode: private, Fill: func(f *os.File) error { return fill(f) }}.Write()
	if err != nil {
		return 0, err
	}
	info, err := os.Stat(t.file)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// prune deletes all but the newest keep backups in the directory, and the temporary files
// that [datedPattern] matches. It does nothing if keep is zero. The backup that was just
// written counts as the newest, even if the clock was set back.
func (t target) prune(keep int) error {
	if keep == 0 {
		return nil
	}
	dir := filepath.Dir(t.file)
	entries, err := os.ReadDir(dir)
	// ReadDir sorts by name, so this visits the newest backup first. The last of the keep
	// places is reserved for t.file.
	for _, e := range slices.Backward(entries) {
		switch name := e.Name(); {
		case !datedPattern.MatchString(name) || name == filepath.Base(t.file):
		case keep > 1 && filepath.Ext(name) == ".age":
			keep--
		default:
			err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
		}
	}
	if err != nil {
		return fmt.Errorf("the backup is written, but deleting old ones failed: %w", err)
	}
	return nil
}

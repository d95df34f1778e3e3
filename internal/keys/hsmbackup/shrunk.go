package hsmbackup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/userfile"
)

// ShrunkAdvice says what to do about a result of [Dir.Shrunk].
const ShrunkAdvice = "unless a restore or the deletion of a key or a user explains this, read the device's log, and keep a copy of the earlier backup"

// Shrunk returns a sentence if the newest backup has fewer entries than the one before, and else "".
// A device leaves out what it cannot read from its store, and still marks the backup as complete.
func (d Dir) Shrunk() string {
	list, _ := d.list() // Newest reports that error
	list = slices.DeleteFunc(list, func(s Stored) bool { return !s.complete })
	if len(list) < 2 {
		return ""
	}
	newest := list[0].entries()
	before := list[1].entries()
	if newest == 0 || newest >= before {
		return ""
	}
	return fmt.Sprintf("%s has %d entries, and %s had %d", list[0].File, newest, filepath.Base(list[1].File), before)
}

// entries returns the number in the backup's description, or 0 if it is not known.
func (s Stored) entries() int {
	file := descriptionOf(s.File)
	if info, err := os.Lstat(file); err != nil || !info.Mode().IsRegular() { // as in [Stored.Check]
		return 0
	}
	var d document
	if text, err := userfile.ReadFile(file, maxDescription); err != nil || json.Unmarshal(text, &d) != nil {
		return 0
	}
	return d.Entries
}

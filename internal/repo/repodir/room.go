package repodir

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// Room is a locked repository that supports only deleting files, to make room on a full
// disk. Unlike [Open], opening it needs no free space.
type Room struct{ repo *Repository }

// OpenRoom locks an index that [Find] has found, and deletes its draft, the unfinished
// changes of an earlier run. It takes the same arguments as [Open]. The error may wrap
// [ErrInUse].
func OpenRoom(dir string, kind policy.IndexFormat, name string) (*Room, error) {
	r, err := lock(dir, kind, name)
	if err != nil {
		return nil, err
	}
	if err := os.RemoveAll(r.inIndexes(draftDir)); err != nil { // A killed run may have left large packages there.
		return nil, errors.Join(err, r.lock.Close())
	}
	return &Room{r}, nil
}

// Due returns the package files that are due for deletion: no published or pending index
// has listed them for at least age, as measured by [Repository.Prune].
func (room *Room) Due(now time.Time, age time.Duration) ([]string, error) {
	listed, err := room.repo.ListedByAll()
	if err != nil {
		return nil, err
	}
	due, _, err := room.repo.findUnlisted(listed, now, age)
	return due, err
}

// Delete deletes the files in due, except those that the next index may list:
//
//   - files that have the base name of an entry in signed, the entries of the last signed
//     index
//   - the packages at the paths in add, which the run is about to add and which may already
//     be in the repository
func (room *Room) Delete(due []string, signed []repoindex.Entry, add []string) (deleted []string, _ error) {
	r := room.repo
	needed := map[string]bool{}
	for _, e := range signed {
		needed[path.Base(e.File)] = true
	}
	for _, from := range add {
		p, err := r.describe(from)
		if err != nil {
			return nil, err
		}
		target, err := filepath.EvalSymlinks(from)
		if err != nil {
			return nil, err
		}
		needed[path.Base(p.file)] = true
		needed[filepath.Base(target)] = true
	}
	return r.deletePackages(slices.DeleteFunc(slices.Clone(due), func(file string) bool { return needed[path.Base(file)] }))
}

// Close unlocks the repository.
func (room *Room) Close() error { return room.repo.lock.Close() }

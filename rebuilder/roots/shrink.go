package roots

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Shrink frees disk space for as long as isShort reports that the store's directory is
// short of space. It first removes root directories, the least recently used first. Only
// then does it remove packages, because an archive may no longer have those. It keeps the
// directories in use and the packages of running installations, and returns the number of
// directories and files removed.
func (s *Store) Shrink(ctx context.Context, isShort func(dir string) bool) (removed int, err error) {
	for isShort(s.cfg.Dir) {
		// With a limit of zero, every idle directory may be removed.
		dropped, err := s.dropRoot(ctx, 0)
		if err != nil {
			return removed, err
		}
		if !dropped {
			break
		}
		removed++
	}
	return removed + s.files.shrink(isShort), nil
}

// shrink removes files for as long as isShort reports true, in the order in which their
// retention ends. It keeps the files that an installation has pinned, and returns the
// number of files removed.
func (f *files) shrink(isShort func(dir string) bool) (removed int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.updateMetrics()
	all := slices.SortedFunc(maps.Keys(f.known), func(a, b attest.Digest) int { return f.known[a].until.Compare(f.known[b].until) })
	for _, d := range all {
		if !isShort(f.dir) {
			break
		}
		if f.pinned[d] == 0 {
			f.remove(d)
		}
	}
	return len(all) - len(f.known)
}

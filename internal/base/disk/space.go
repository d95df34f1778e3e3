// Package disk reports whether a disk is short of space, so that a program can delete cached
// files. It also creates, measures and removes the directories that builds write to.
package disk

import "golang.org/x/sys/unix"

// A disk is short of space if less than its reserve is free. The reserve is reserveBytes
// and reserveInodes, but at most 1/reserveShare of the disk.
const (
	reserveBytes  = 1 << 30
	reserveInodes = 50_000 // about two build environments
	reserveShare  = 4
)

// Cache is a set of files that are kept only to save time, and can be deleted to free
// space.
type Cache interface {
	// CachedPaths returns the paths that may be deleted while the cache is not in use,
	// oldest first.
	CachedPaths() []string
}

// Space maps the device numbers of disks to amounts of free space, in bytes.
type Space map[uint64]uint64

// Free returns the space that is available to unprivileged users on the disks that hold
// paths. It omits disks that cannot be read or that report no size.
func Free(paths ...string) Space {
	free := Space{}
	for _, path := range paths {
		if d, ok := diskOf(path); ok {
			free[d.device] = d.free
		}
	}
	return free
}

// Doubled returns twice the space for each disk, but at most limit bytes.
func (s Space) Doubled(limit uint64) Space {
	doubled := Space{}
	for device, free := range s {
		doubled[device] = min(2*free, limit)
	}
	return doubled
}

// Exceeds reports whether s has more space than other on any disk that other lists.
func (s Space) Exceeds(other Space) bool {
	for device, free := range other {
		if s[device] > free {
			return true
		}
	}
	return false
}

// IsShort reports whether the disk that holds path has fewer free bytes or inodes than its
// reserve, or less space than its entry in wanted, which may be nil. It returns false for a
// disk that [Free] omits.
func IsShort(path string, wanted Space) bool {
	d, ok := diskOf(path)
	if !ok {
		return false
	}
	if d.freeInodes < min(reserveInodes, d.inodes/reserveShare) {
		return true
	}
	reserve := min(reserveBytes, d.size/reserveShare)
	return d.free < max(reserve, wanted[d.device])
}

type disk struct {
	device             uint64
	size, free         uint64 // in bytes
	inodes, freeInodes uint64 // zero if the file system has no fixed number
}

// diskOf returns the disk that holds path. ok is false if it cannot be read or reports no
// size.
func diskOf(path string) (_ disk, ok bool) {
	var file unix.Stat_t
	if err := unix.Stat(path, &file); err != nil {
		return disk{}, false
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(path, &fs); err != nil {
		return disk{}, false
	}
	block := uint64(fs.Bsize)
	return disk{device: file.Dev, size: fs.Blocks * block, free: fs.Bavail * block, inodes: fs.Files, freeInodes: fs.Ffree}, fs.Blocks > 0
}

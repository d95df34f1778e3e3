package health

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// Limits of free space, in bytes.
const (
	// fullDisk is the size of two of PostgreSQL's WAL segments. PostgreSQL stops when it
	// cannot create the next segment.
	fullDisk = 32 << 20
	lowDisk  = 1 << 30
)

// Descriptions of the stored data, for the parameter what of [OfDisk].
const (
	DatabaseDisk = "the database"
	BusDisk      = "the bus"
	SignerDisk   = "the signer's state"
	SpoolDisk    = "the rebuilder's spool"
)

const diskAdvice = "free space there or enlarge the disk, but delete nothing in the installation's state"

// FullDisk returns the [Finding] (the result of a health check) that a disk is full. what
// describes the stored data, and place is its location.
func FullDisk(what, place string) Finding {
	return Finding{Level: Stopped, Topic: Disk, Name: what, Text: "the disk of " + what + " is full", Detail: place, Advice: diskAdvice}
}

// OfDisk returns a finding about the space in dir that is available to users other than
// root. what describes the data stored there.
func OfDisk(what, dir string) Finding {
	s, err := statDisk(dir)
	if err != nil {
		return Finding{Level: Problem, Topic: Disk, Name: what, Text: "the disk of " + what + " cannot be read", Detail: dir + ": " + err.Error()}
	}
	return ofDisk(what, dir, s)
}

// FreeBytes returns the smallest amount of space that is available in any of dirs to users
// other than root. It ignores disks that cannot be read or report no size, and returns 0 if
// that leaves none.
func FreeBytes(dirs ...string) int64 {
	var free []int64
	for _, dir := range dirs {
		if s, err := statDisk(dir); err == nil && s.Blocks > 0 {
			free = append(free, int64(min(s.Bavail*uint64(s.Bsize), math.MaxInt64)))
		}
	}
	if len(free) == 0 {
		return 0
	}
	return slices.Min(free)
}

func statDisk(dir string) (s unix.Statfs_t, err error) {
	err = unix.Statfs(dir, &s)
	// A directory that does not exist yet, or is inaccessible, is usually on the same disk
	// as its parent.
	for at := dir; (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)) && at != filepath.Dir(at); {
		at = filepath.Dir(at)
		err = unix.Statfs(at, &s)
	}
	return s, err
}

func ofDisk(what, dir string, s unix.Statfs_t) Finding {
	f := Finding{Level: OK, Topic: Disk, Name: what}
	switch free := s.Bavail * uint64(s.Bsize); {
	case s.Blocks == 0: // some file systems report no size
		f.Text = "the disk of " + what + " reports no size"
	// A disk without free inodes is full too. Files is 0 if the file system has no inode
	// limit.
	case free < fullDisk, s.Files > 0 && s.Ffree == 0:
		return FullDisk(what, dir)
	case free < lowDisk:
		f.Level = Warning
		f.Text = fmt.Sprintf("only %d MiB are free for %s", free>>20, what)
		f.Detail = dir
		f.Advice = diskAdvice
	default:
		f.Text = fmt.Sprintf("%d GiB are free for %s", free>>30, what)
	}
	return f
}

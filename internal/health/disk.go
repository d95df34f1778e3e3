package health

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Limits of free space, in bytes.
const (
	// fullDisk is two of PostgreSQL's log segments. It stops when it cannot make the next one.
	fullDisk = 32 << 20
	lowDisk  = 1 << 30
)

// What processes store, for [OfDisk].
const (
	DatabaseDisk = "the database"
	BusDisk      = "the bus"
	SignerDisk   = "the signer's state"
	SpoolDisk    = "the rebuilder's spool"
)

// OfDisk reports the space that is left in a directory for users other than root. what says what
// is stored there.
func OfDisk(what, dir string) Finding {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	// What does not exist yet, or belongs to another user, is usually on the disk of its parent.
	for at := dir; (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)) && at != filepath.Dir(at); {
		at = filepath.Dir(at)
		err = unix.Statfs(at, &s)
	}
	if err != nil {
		return Finding{Level: Problem, Topic: Disk, Name: what, Text: "the disk of " + what + " cannot be read", Detail: dir + ": " + err.Error()}
	}
	return ofDisk(what, dir, s)
}

func ofDisk(what, dir string, s unix.Statfs_t) Finding {
	free := s.Bavail * uint64(s.Bsize)
	f := Finding{Level: Stopped, Topic: Disk, Name: what, Detail: dir, Advice: "free space there or enlarge the disk, but delete nothing in the installation's state"}
	switch {
	case s.Blocks == 0: // some file systems do not tell
		f.Level, f.Text, f.Detail, f.Advice = OK, "the disk of "+what+" reports no size", "", ""
	case free < fullDisk, s.Files > 0 && s.Ffree == 0:
		f.Text = "the disk of " + what + " is full"
	case free < lowDisk:
		f.Level, f.Text = Warning, fmt.Sprintf("only %d MiB are free for %s", free>>20, what)
	default:
		f.Level, f.Text, f.Detail, f.Advice = OK, fmt.Sprintf("%d GiB are free for %s", free>>30, what), "", ""
	}
	return f
}

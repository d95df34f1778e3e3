//go:build unix

package gitsource

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// setLinkTime sets the access and modification times of the symlink name in root to t.
func setLinkTime(root *os.Root, name string, t time.Time) error {
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()
	// Root.Chtimes would follow the symlink, and change the times of its target.
	at, err := unix.TimeToTimespec(t)
	if err != nil {
		return err
	}
	return os.NewSyscallError("utimensat", unix.UtimesNanoAt(int(dir.Fd()), name, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW))
}

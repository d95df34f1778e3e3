//go:build unix

package gitsource

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func setLinkTime(root *os.Root, name string, t time.Time) error {
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()
	// Root.Chtimes would change the target.
	at, err := unix.TimeToTimespec(t)
	if err != nil {
		return err
	}
	return os.NewSyscallError("utimensat", unix.UtimesNanoAt(int(dir.Fd()), name, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW))
}

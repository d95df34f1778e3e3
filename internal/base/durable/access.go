package durable

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// setMode sets the permissions of a file or directory that this process has just created.
func setMode(f *os.File, mode fs.FileMode) error {
	info, err := f.Stat()
	if err != nil || info.Mode().Perm() == mode {
		return err
	}
	err = f.Chmod(mode | info.Mode()&fs.ModeSetgid)
	if errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported) {
		return nil // the file system has no modes, like FAT
	}
	return err
}

// copyAccess gives a new file the group, mode and owner of the one that it replaces.
func copyAccess(f *os.File, old fs.FileInfo) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	have, _ := info.Sys().(*syscall.Stat_t)
	want, _ := old.Sys().(*syscall.Stat_t)
	mode := old.Mode().Perm()
	others := mode & 0o007
	// systemd kills some services for any chown, so make no needless one.
	if have.Gid != want.Gid && f.Chown(-1, int(want.Gid)) != nil {
		mode = mode&^0o070 | others<<3 // our group does not get the rights of the old one
	}
	if err := setMode(f, mode); err != nil || have.Uid == want.Uid {
		return err
	}
	// Only root can give a file away. It must not take a private one from a service.
	if err := f.Chown(int(want.Uid), -1); err != nil && os.Geteuid() == 0 && others == 0 {
		return err
	}
	return nil
}

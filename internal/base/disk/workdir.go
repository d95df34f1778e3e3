package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// MakeWorkDir is like [os.MkdirTemp], but the new directory inherits no ACL and no setgid bit
// from parent. So only a process's umask and group determine what it creates there.
func MakeWorkDir(parent, pattern string) (string, error) {
	dir, err := os.MkdirTemp(parent, pattern)
	if err != nil {
		return "", err
	}
	for _, acl := range []string{"system.posix_acl_default", "system.posix_acl_access"} {
		err := unix.Removexattr(dir, acl)
		if err != nil && !errors.Is(err, unix.ENODATA) && !errors.Is(err, errors.ErrUnsupported) {
			return "", errors.Join(&fs.PathError{Op: "remove the ACL of", Path: dir, Err: err}, os.Remove(dir))
		}
	}
	if err := os.Chmod(dir, 0o700); err != nil { //nolint:gosec // a directory
		return "", errors.Join(err, os.Remove(dir))
	}
	return dir, nil
}

// Use returns the bytes that are allocated on disk below dirs. It counts a file with
// several hard links once for each link, and skips directories that it may not read.
func Use(dirs ...string) (total int64, err error) {
	for _, dir := range dirs {
		walkErr := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
			if d == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
				// A build that is isolated only by a user namespace can hide files from the
				// rebuilder in a directory that it made unreadable. Then only the file
				// system's own size bounds them.
				return nil
			}
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return nil //nolint:nilerr // it vanished
			}
			if stat, ok := info.Sys().(*syscall.Stat_t); ok {
				// Blocks counts units of 512 bytes, whatever the file system's block size
				// is.
				total += stat.Blocks * 512
			}
			return nil
		})
		err = errors.Join(err, walkErr)
	}
	return total, err
}

// RemoveWorkDir is like [os.RemoveAll], but also removes directories whose permissions a build has
// restricted, as Go does in its module cache. All processes of the build must have exited.
// Otherwise they could replace a path between the walk and the chmod.
func RemoveWorkDir(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil && (d == nil || !d.IsDir()) {
			return err
		}
		// WalkDir calls this function before it reads a directory, so the chmod comes in
		// time. It calls again, with an error, if the read fails.
		if d.IsDir() && err == nil {
			return root.Chmod(p, 0o700)
		}
		return nil
	})
	return errors.Join(err, os.RemoveAll(dir))
}

package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// For a backup, root works in directories that belong to the services' users. Those users
// can replace any file with a symlink or a named pipe.

// OpenState opens dir, a directory with the data of a service. dir may be a symlink only if
// its parent belongs to root or to the current user, because otherwise the service's user
// could have created the symlink.
func OpenState(dir string) (*os.Root, error) {
	dir = filepath.Clean(dir)
	root, err := os.OpenRoot(dir + "/") // With the slash, a named pipe causes an error instead of blocking.
	if err != nil {
		return nil, err
	}
	opened, openedErr := root.Stat(".")
	named, namedErr := os.Lstat(dir)
	parent, parentErr := os.Stat(filepath.Dir(dir))
	if err := errors.Join(openedErr, namedErr, parentErr); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	// Lstat does not follow a symlink, so opened and named differ if dir is one.
	if uid, _ := idsOf(parent); uid != 0 && int(uid) != os.Geteuid() && !os.SameFile(opened, named) {
		return nil, errors.Join(fmt.Errorf("%s is a link in a directory of another user; replace it with a directory or a bind mount", dir), root.Close())
	}
	return root, nil
}

func idsOf(info fs.FileInfo) (uid, gid uint32) {
	stat, _ := info.Sys().(*syscall.Stat_t) // always on Unix
	return stat.Uid, stat.Gid
}

// remove deletes the file name from dir. It checks that the account owns the opened
// directory, so a symlink in the path cannot redirect the deletion to another user's
// directory.
func (a account) remove(dir, name string) error {
	root, err := os.OpenRoot(dir + "/")
	if err != nil {
		return err
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	if uid, _ := idsOf(info); uid != a.uid {
		return fmt.Errorf("%s does not belong to user %s", dir, a.name)
	}
	return root.Remove(name)
}

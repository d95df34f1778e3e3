package box

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// For a backup, root works in directories of the services' users. They can put a link or a pipe in
// the place of any file.

// OpenState opens a directory with the data of a service. It may be a link only in a directory of
// root or of this user: elsewhere, the service's user could have made it.
func OpenState(dir string) (*os.Root, error) {
	dir = filepath.Clean(dir)
	root, err := os.OpenRoot(dir + "/") // with the slash, a pipe is not opened
	if err != nil {
		return nil, err
	}
	opened, openedErr := root.Stat(".")
	named, namedErr := os.Lstat(dir)
	parent, parentErr := os.Stat(filepath.Dir(dir))
	if err := errors.Join(openedErr, namedErr, parentErr); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	if uid, _ := idsOf(parent); uid != 0 && int(uid) != os.Geteuid() && !os.SameFile(opened, named) {
		return nil, errors.Join(fmt.Errorf("%s is a link in a directory of another user; replace it with a directory or a bind mount", dir), root.Close())
	}
	return root, nil
}

func idsOf(info fs.FileInfo) (uid, gid uint32) {
	stat, _ := info.Sys().(*syscall.Stat_t) // always on Unix
	return stat.Uid, stat.Gid
}

// remove deletes a file from a directory of the account. A link in the path leads to no other's.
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

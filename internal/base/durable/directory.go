package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// tree is a file system: an [*os.Root] or [host].
type tree interface {
	OpenFile(name string, flag int, mode fs.FileMode) (*os.File, error)
	Mkdir(name string, mode fs.FileMode) error
	Stat(name string) (fs.FileInfo, error)
}

// host is the whole file system.
type host struct{}

func (host) OpenFile(name string, flag int, mode fs.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag, mode)
}
func (host) Mkdir(name string, mode fs.FileMode) error { return os.Mkdir(name, mode) }
func (host) Stat(name string) (fs.FileInfo, error)     { return os.Stat(name) }

// InstallDirectory is [os.MkdirAll] with exactly this mode, whatever the umask is. Directories that
// exist stay as they are.
func InstallDirectory(path string, mode fs.FileMode) error {
	return installDirectory(host{}, filepath.Clean(path), mode)
}

// InstallDirectoryIn is like [InstallDirectory], but name is relative to root and cannot
// escape it.
func InstallDirectoryIn(root *os.Root, name string, mode fs.FileMode) error {
	return installDirectory(root, filepath.Clean(name), mode)
}

func installDirectory(t tree, name string, mode fs.FileMode) error {
	err := t.Mkdir(name, mode)
	parent := filepath.Dir(name)
	if errors.Is(err, fs.ErrNotExist) && parent != name {
		err = installDirectory(t, parent, mode)
		if err == nil {
			err = t.Mkdir(name, mode)
		}
	}
	if err != nil {
		// The error does not matter if the directory exists. Another process may just have created it.
		info, _ := t.Stat(name)
		if info == nil || !info.IsDir() {
			return err
		}
		return nil
	}
	dir, err := t.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	return errors.Join(setMode(dir, mode), dir.Close())
}

// SyncDirectory flushes the entries of dir to the disk. A crash can then no longer undo the
// creation, renaming or removal of a file in it.
func SyncDirectory(dir string) error { return syncDirectory(host{}, dir) }

func syncDirectory(t tree, name string) error {
	dir, err := t.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	err = dir.Sync()
	if errors.Is(err, syscall.EINVAL) {
		// Some file systems cannot sync a directory, such as the shared folders of virtual machines.
		return nil
	}
	return err
}

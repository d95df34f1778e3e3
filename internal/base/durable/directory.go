package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// tree is an [*os.Root] or [host].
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

// InstallDirectoryIn is [InstallDirectory] for a name that must not lead out of root.
func InstallDirectoryIn(root *os.Root, name string, mode fs.FileMode) error {
	return installDirectory(root, filepath.Clean(name), mode)
}

func installDirectory(t tree, name string, mode fs.FileMode) error {
	err := t.Mkdir(name, mode)
	if parent := filepath.Dir(name); errors.Is(err, fs.ErrNotExist) && parent != name {
		if err = installDirectory(t, parent, mode); err == nil {
			err = t.Mkdir(name, mode)
		}
	}
	if err != nil {
		if info, _ := t.Stat(name); info == nil || !info.IsDir() {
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

// SyncDirectory returns when the disk has which files are in a directory, and which
// are not any more.
func SyncDirectory(dir string) error { return syncDirectory(host{}, dir) }

func syncDirectory(t tree, name string) error {
	dir, err := t.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	// EINVAL comes from file systems that cannot do it, such as the shared folders of virtual machines.
	if err := dir.Sync(); !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil
}

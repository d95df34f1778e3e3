// Package webfile sets the modes of the files that a web server serves.
//
// The permission rule has two parts. The web server runs as another user, so everybody may
// read these files and their directories, whatever the umask is. If a directory is shared,
// which means that its group may write it and it has no sticky bit, the group also gets
// write access to the directories and lock files in it, so that several users can maintain
// a repository. The owner limits access with the mode of the top directory.
//
// [File], [Copy] and [MakeDirectory] create files and directories by this rule. [Repair]
// and [RepairTop] fix existing ones, and only ever add permissions.
package webfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Mode is the mode of a new file in a directory that is not shared.
const Mode fs.FileMode = 0o644

const (
	directoryMode fs.FileMode = 0o755

	allRead     fs.FileMode = 0o444
	allEnter    fs.FileMode = 0o111
	groupWrites fs.FileMode = 0o020
)

// File returns a [durable.File] that writes data to path with the mode of a served file.
// The directory must exist.
func File(path string, data []byte) durable.File {
	f := durable.File{Path: path, Data: data, Mode: Mode, IgnoreUmask: true}
	// In a shared directory, make the file group-writable, because Linux lets other users
	// make hard links to a file only if they may write it. Do so only if the directory has
	// the set-group-ID bit, without which the file would get another group.
	dir, err := os.Stat(filepath.Dir(path))
	if err == nil && isShared(dir) && dir.Mode()&fs.ModeSetgid != 0 {
		f.Mode |= groupWrites
	}
	return f
}

// Copy writes the content of from to path, with the mode of a served file.
func Copy(path string, from io.Reader) error {
	f := File(path, nil)
	f.Fill = func(to *os.File) error {
		_, err := io.Copy(to, from)
		return err
	}
	return f.Write()
}

// MakeDirectory is [os.MkdirAll] for served directories. Directories that exist stay as they are.
func MakeDirectory(path string) error {
	path = filepath.Clean(path)
	if isDirectory(path) {
		return nil
	}
	if parent := filepath.Dir(path); parent != path && !osfile.Exists(parent) {
		if err := MakeDirectory(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(path, directoryMode); err != nil {
		if isDirectory(path) { // another process was faster
			return nil
		}
		return err
	}
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	return errors.Join(Share(dir), dir.Close())
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// Share applies the package's permission rule to f, an open directory or lock file, which
// every user of a shared repository must be able to write. It is not an error if this user
// may not change the group or the mode.
func Share(f *os.File) error {
	parent, err := os.Stat(filepath.Dir(f.Name()))
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	// systemd kills some services for any chown, so make no needless one.
	if isShared(parent) && groupOf(info) != groupOf(parent) {
		_ = f.Chown(-1, groupOf(parent)) // only members of the group can do this
		info, err = f.Stat()
		if err != nil {
			return err
		}
	}
	mode := readableMode(info) | inheritedMode(info, parent)
	if mode == info.Mode() {
		return nil
	}
	err = f.Chmod(mode)
	if errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported) {
		return nil // the file is another user's, or the file system has no modes
	}
	return err
}

// IsReadable reports whether the mode in info lets everybody read the file, or list and
// enter the directory.
func IsReadable(info fs.FileInfo) bool { return info.Mode() == readableMode(info) }

// readableMode returns the mode of a file or a directory, with the permissions that let everybody read it.
func readableMode(info fs.FileInfo) fs.FileMode {
	if info.IsDir() {
		return info.Mode() | allRead | allEnter
	}
	return info.Mode() | allRead
}

// inheritedMode returns the permission bits that a directory or a lock file inherits from a
// shared parent. They give the group no new power, because the group can already replace
// any entry of the parent.
func inheritedMode(info, parent fs.FileInfo) fs.FileMode {
	switch {
	case !isShared(parent) || groupOf(info) != groupOf(parent):
		return 0
	case info.IsDir():
		return groupWrites | parent.Mode()&fs.ModeSetgid
	}
	return groupWrites
}

// isShared reports whether the members of a directory's group may replace each other's files in it.
// In a sticky directory, such as /tmp, they may not.
func isShared(dir fs.FileInfo) bool {
	return dir.Mode()&groupWrites != 0 && dir.Mode()&fs.ModeSticky == 0
}

// IsOwn reports whether a file belongs to the user of this process.
func IsOwn(info fs.FileInfo) bool { return ownerOf(info) == os.Geteuid() }

func ownerOf(info fs.FileInfo) int {
	stat, _ := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid)
}

func groupOf(info fs.FileInfo) int {
	stat, _ := info.Sys().(*syscall.Stat_t)
	return int(stat.Gid)
}

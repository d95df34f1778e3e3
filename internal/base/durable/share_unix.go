//go:build unix

package durable

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ShareDirectory makes a directory that all may read, whatever the umask is. If a group may write its
// parent, it may write this one too: several users can share a repository.
func ShareDirectory(path string) error {
	const mode, groupWrites = 0o755, 0o020
	parent, err := os.Stat(filepath.Dir(path))
	if err != nil {
		return err
	}
	if err := os.Mkdir(path, mode); err != nil {
		return err
	}
	// systemd kills some services for any chown, so make no needless one.
	if owner, ok := parent.Sys().(*syscall.Stat_t); ok && int(owner.Gid) != os.Getegid() {
		_ = os.Chown(path, -1, int(owner.Gid)) // only members of the group can do this
	}
	if err := os.Chmod(path, parent.Mode()&(fs.ModeSetgid|groupWrites)|mode); err != nil {
		return err
	}
	return SyncDirectory(filepath.Dir(path))
}

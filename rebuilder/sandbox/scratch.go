package sandbox

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

// Limits on scratch directories: the empty, world-writable directories of a build's
// read-only root directory, on which the sandbox mounts a tmpfs. Directories beyond
// maxScratchDirs stay read-only.
const (
	maxScratchDirs = 16
	scratchBytes   = 64 << 20 // size of each tmpfs
)

// appendScratchDirs appends to dirs the scratch directories that a build can reach at and
// below hostDir, such as PHP's session directory, until dirs has maxScratchDirs entries. It
// appends their paths inside the sandbox, where hostDir appears as sandboxDir.
//
// A build owns nothing in its root directory, so these are the places where an overlay
// would let it create files. Mounting a tmpfs on each avoids overlayfs, which bubblewrap
// 0.8 cannot mount and which would expose more of the kernel to a build.
func appendScratchDirs(dirs []string, hostDir, sandboxDir string) ([]string, error) {
	const othersWrite, othersEnter = 0o002, 0o001
	info, err := os.Lstat(hostDir)
	if err != nil || info.Mode()&othersEnter == 0 || len(dirs) == maxScratchDirs {
		return dirs, err
	}
	entries, err := os.ReadDir(hostDir)
	if err != nil && !errors.Is(err, fs.ErrPermission) { // if permission is denied, a build cannot list it either
		return nil, err
	}
	if len(entries) == 0 && info.Mode()&othersWrite != 0 {
		return append(dirs, sandboxDir), nil
	}
	for _, e := range entries {
		if !e.IsDir() { // also skips symlinks, which could lead to the host's files
			continue
		}
		if dirs, err = appendScratchDirs(dirs, filepath.Join(hostDir, e.Name()), path.Join(sandboxDir, e.Name())); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

package webfile

import (
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/words"
)

// evidenceDirectory is the subdirectory in which reprosign stores a signed repository's
// evidence. Its mode does not depend on the umask, so it says nothing about whether the
// umask was restrictive.
const evidenceDirectory = "reprosign"

const (
	groupAccess  fs.FileMode = 0o050
	othersAccess fs.FileMode = 0o005
)

// RepairTop makes top, the top directory of a repository, world-readable if a restrictive
// umask has made it private, so that a web server can serve the repository. It blames the
// umask if the entries of top are inaccessible to other users too, as [hasPublicEntry]
// checks. Therefore call it before anything else is written or repaired. It changes only a
// directory that this user owns.
//
// Any other private directory may be the owner's choice, and stays private. On the first
// run, when evidenceDirectory does not exist yet, RepairTop changes nothing and only warns
// about a private top.
func RepairTop(top string, warn Warn) {
	if !IsPrivate(top) {
		return
	}
	if !isDirectory(filepath.Join(top, evidenceDirectory)) {
		warn("other users cannot read %s; if a web server must, run: %s", top, words.Shell("chmod", "a+rx", top))
		return
	}
	info, err := os.Stat(top)
	if err != nil || !IsOwn(info) || hasPublicEntry(top) {
		return
	}
	if err := os.Chmod(top, readableMode(info)); err != nil {
		warn("other users, such as a web server, cannot read the repository: %v", err)
		return
	}
	warn("%s was closed to other users like all files in it, and is opened for the web server; to close it on purpose, run: %s",
		top, words.Shell("chmod", strconv.FormatUint(uint64(info.Mode().Perm()), 8), top))
}

// hasPublicEntry reports whether dir has an entry that other users could access if they
// could enter dir. It ignores evidenceDirectory and symlinks, and returns true on an error.
func hasPublicEntry(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return true
	}
	for _, e := range entries {
		if e.Name() == evidenceDirectory || e.Type() == fs.ModeSymlink {
			continue
		}
		info, err := e.Info()
		if err != nil || info.Mode()&othersAccess != 0 {
			return true
		}
	}
	return false
}

// IsPrivate reports whether only the owner can read the file or directory at path. Access
// for a group, other than the owner's personal group, or an access control list makes it
// not private, because the web server may be among those users. IsPrivate returns false if
// path cannot be examined.
func IsPrivate(path string) bool {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&othersAccess != 0 {
		return false
	}
	if _, err := unix.Getxattr(path, "system.posix_acl_access", nil); err == nil {
		return false
	}
	return info.Mode()&groupAccess == 0 || hasPersonalGroup(info)
}

// hasPersonalGroup reports whether the group of a file is named after its owner, as a user's own group is.
func hasPersonalGroup(info fs.FileInfo) bool {
	owner, err := user.LookupId(strconv.Itoa(ownerOf(info)))
	if err != nil {
		return false
	}
	group, err := user.LookupGroupId(strconv.Itoa(groupOf(info)))
	return err == nil && group.Name == owner.Username
}

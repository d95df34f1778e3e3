package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// ErrLayout is wrapped by errors about a root directory in which no command can run safely.
var ErrLayout = errors.New("unsafe root directory")

// LayoutError names the entry that makes a root directory unsafe. It wraps [ErrLayout].
type LayoutError struct {
	Path string      // absolute, as a command in the root directory sees it
	Type fs.FileMode // the type of the entry that was found

	want string
}

// Error implements error.
func (e *LayoutError) Error() string {
	return fmt.Sprintf("%v: %s is not a plain %s", ErrLayout, e.Path, e.want)
}

// Unwrap returns [ErrLayout].
func (*LayoutError) Unwrap() error { return ErrLayout }

// maxUserFile bounds /etc/passwd, /etc/group and /etc/hosts of a root directory, in bytes.
const maxUserFile = 1 << 20

// CheckLayout returns a [*LayoutError] if the root directory root has an unsafe entry.
// /etc, /var/tmp, the sandbox's fixed mount points such as /proc, and dirs must be real
// directories. /etc/passwd, /etc/group and /etc/hosts must be regular files of at most 1
// MiB. Missing entries are accepted.
//
// The sandbox accesses these paths from outside, where a symlink from a package would lead
// to the host's files. No command may modify root during the check.
func CheckLayout(root string, dirs ...string) error {
	for _, dir := range slices.Concat(ownDirs, []string{"etc", "var/tmp"}, dirs) {
		at := "/"
		for name := range strings.SplitSeq(dir, "/") {
			at = path.Join(at, name)
			if err := checkEntry(root, at, "directory", fs.FileInfo.IsDir); err != nil {
				return err
			}
		}
	}
	small := func(info fs.FileInfo) bool { return info.Mode().IsRegular() && info.Size() <= maxUserFile }
	for _, file := range []string{"/etc/passwd", "/etc/group", "/etc/hosts"} {
		if err := checkEntry(root, file, "file of at most 1 MiB", small); err != nil {
			return err
		}
	}
	return nil
}

// checkEntry returns a [*LayoutError] if the entry name exists in root and isAllowed
// rejects it. kind describes what is expected.
func checkEntry(root, name, kind string, isAllowed func(fs.FileInfo) bool) error {
	info, err := os.Lstat(filepath.Join(root, name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !isAllowed(info):
		return &LayoutError{Path: name, Type: info.Mode().Type(), want: kind}
	}
	return nil
}

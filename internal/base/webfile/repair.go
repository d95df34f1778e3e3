package webfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/words"
)

var errReplaced = errors.New("another process has replaced it")

// Warn is a function that reports a problem to the user without stopping the command.
type Warn func(format string, args ...any)

// Repair makes the named files, and the directories between top and these files,
// world-readable, so that a web server can serve them. A directory also becomes
// group-writable if its parent is shared with the same group. The names are relative to
// top. Repair does not follow symlinks below top, and skips names that do not exist.
//
// If a path stays unreadable, Repair only calls warn. The web server may still be able to
// read the path through its group, and one old file must not block the publication of a
// fix.
func Repair(top string, names []string, warn Warn) {
	info, err := os.Stat(top)
	if err != nil {
		return // nothing below it can be examined either
	}
	r := repair{top: top, directories: map[string]fs.FileInfo{".": info}, failed: map[string]bool{}}
	for _, name := range names {
		if filepath.IsLocal(name) {
			r.repairFile(filepath.Clean(name))
		}
	}
	if len(r.failed) > 0 {
		warn("a web server may be unable to read %s in %s, and this user cannot change that (%v); have the owner run this command too, or chmod a+rX",
			words.Count(len(r.failed), "path"), top, r.firstError)
	}
}

// Find returns the regular files below top/dir whose base name satisfies match. The names
// are relative to top, as [Repair] expects them.
func Find(top, dir string, match func(base string) bool) []string {
	var names []string
	_ = fs.WalkDir(os.DirFS(top), filepath.ToSlash(dir), func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && match(e.Name()) {
			names = append(names, name)
		}
		return nil // a directory that is missing, or closed to this user, does not end the search
	})
	return names
}

// repair is the state of one call of [Repair].
type repair struct {
	top         string
	directories map[string]fs.FileInfo // visited directories; nil if the name is not a directory
	// the paths that remain unreadable
	failed     map[string]bool
	firstError error
}

func (r *repair) repairFile(name string) {
	if r.repairDirectory(filepath.Dir(name)) == nil {
		return
	}
	info, err := os.Lstat(filepath.Join(r.top, name))
	if err == nil && info.Mode().IsRegular() {
		r.setMode(name, info, readableMode(info))
	}
}

// repairDirectory repairs a directory after its parents, and returns its new state. It returns nil if
// the directory is missing, or if a symbolic link is on the way.
func (r *repair) repairDirectory(name string) fs.FileInfo {
	if info, done := r.directories[name]; done {
		return info
	}
	r.directories[name] = nil
	parent := r.repairDirectory(filepath.Dir(name))
	if parent == nil {
		return nil
	}
	info, err := os.Lstat(filepath.Join(r.top, name))
	if err != nil || !info.IsDir() {
		return nil
	}
	r.directories[name] = r.setMode(name, info, readableMode(info)|inheritedMode(info, parent))
	return r.directories[name]
}

// setMode changes the mode of name and returns its new FileInfo, or info if that fails. It
// records the failure only if the file is not world-readable.
func (r *repair) setMode(name string, info fs.FileInfo, mode fs.FileMode) fs.FileInfo {
	if info.Mode() == mode {
		return info
	}
	changed, err := chmodSame(r.top, name, info, mode)
	if err == nil {
		return changed
	}
	if !IsReadable(info) {
		r.failed[name] = true
		if r.firstError == nil {
			r.firstError = err
		}
	}
	return info
}

// chmodSame changes the mode of name if it is still the file that examined describes, and
// returns its new FileInfo. Another user of a shared repository may have replaced the file
// with a link in the meantime.
func chmodSame(top, name string, examined fs.FileInfo, mode fs.FileMode) (fs.FileInfo, error) {
	root, err := os.OpenRoot(top)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	opened, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !os.SameFile(examined, opened) {
		return nil, &fs.PathError{Op: "chmod", Path: f.Name(), Err: errReplaced}
	}
	if err := f.Chmod(mode); err != nil {
		return nil, err
	}
	return f.Stat()
}

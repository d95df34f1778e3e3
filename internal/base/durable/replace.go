// Package durable writes files that must survive a crash, and locks files.
//
// Call [Replace] to write a whole file; [File] has the options. After a crash or a failure the file
// has either the old or the new content. After a success the new content is on the disk.
//
// For a file that grows, use [OpenAppend], and [ReadLine] to read it after a crash. To keep other
// processes from changing something at the same time, use [Lock].
package durable

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// File describes a file to write atomically.
type File struct {
	Path string
	// Root, if not nil, is the directory that Path is relative to and cannot escape.
	Root *os.Root

	Data []byte
	// Fill, if not nil, writes the content in place of Data. It may read back what it wrote.
	Fill func(*os.File) error

	// Mode is the permissions of the new file, before the umask.
	Mode fs.FileMode
	// IgnoreUmask sets exactly Mode, for files that processes of other users must read.
	IgnoreUmask bool
	// Preserve keeps the mode of an existing file, and its owner and group as far as this
	// user is permitted. If Root is nil, it also keeps a symbolic link at Path, and
	// replaces the link's target.
	Preserve bool
	// NoReplace makes an existing file an error that wraps [fs.ErrExist].
	NoReplace bool
}

// Write writes the file atomically, and returns when it is on the disk. If there are
// concurrent writers, the last one wins, unless NoReplace is set.
func (f File) Write() error { return ReplaceAll(f) }

// Replace is [File.Write] without options. A symbolic link at path is replaced, not followed.
func Replace(path string, data []byte, mode fs.FileMode) error {
	return File{Path: path, Data: data, Mode: mode}.Write()
}

// Install is [Replace] with exactly this mode, whatever the umask is.
func Install(path string, data []byte, mode fs.FileMode) error {
	return File{Path: path, Data: data, Mode: mode, IgnoreUmask: true}.Write()
}

// Copy is [Replace] with the content of a reader, which may be too long to keep in memory.
func Copy(path string, from io.Reader, mode fs.FileMode) error {
	fill := func(to *os.File) error {
		_, err := io.Copy(to, from)
		return err
	}
	return File{Path: path, Fill: fill, Mode: mode}.Write()
}

// ReplaceAll is [File.Write] for files that belong together. It replaces no file before all
// new files are on the disk, so that a full disk leaves the old files. It then renames the
// new files in order. A crash or an error during that step can leave some old and some new
// files.
func ReplaceAll(files ...File) error {
	var prepared []*Pending
	for _, f := range files {
		p, err := f.Prepare()
		if err != nil {
			return err
		}
		defer p.Close()
		prepared = append(prepared, p)
	}
	for _, p := range prepared {
		if err := p.Commit(); err != nil {
			return err
		}
		if err := syncDirectory(p.dir, "."); err != nil {
			return p.pathError(err)
		}
	}
	return nil
}

// ReplaceLink atomically creates or replaces the symbolic link at path, so that it points
// to target. The caller must prevent concurrent calls for one path.
func ReplaceLink(path, target string) error {
	dir, name := filepath.Split(path)
	partial := dir + partialName(name)
	if err := os.Remove(partial); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Symlink(target, partial); err != nil {
		return err
	}
	if err := os.Rename(partial, path); err != nil {
		return errors.Join(err, os.Remove(partial))
	}
	return SyncDirectory(filepath.Dir(path))
}

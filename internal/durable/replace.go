// Package durable reads and writes files that must survive a crash.
//
// Call [Replace] to write a whole file.
//
// After a crash the file has either the old or the new content. When [Replace] returns
// without an error, the new content is on disk. For a file that grows, use [OpenAppend],
// and [ReadLine] to read it after a crash.
package durable

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

// Unfinished ends the name of a file that is being written beside the one it
// will replace. A crash may leave it behind; the next Replace takes its place.
const Unfinished = ".new"

// File is a file that is to be written.
type File struct {
	Path string
	Data []byte
	Mode os.FileMode
}

// Replace puts data in the place of the file at path, whole or not at all, and
// returns when it is on the disk. The caller must prevent concurrent calls for one
// path.
func Replace(path string, data []byte, mode os.FileMode) error {
	return ReplaceAll(File{path, data, mode})
}

// ReplaceAll is [Replace] for files that belong together. None is replaced before all
// are on the disk, so that a full disk leaves the old ones. They then take their
// places in order; only a crash at that moment can part them.
func ReplaceAll(files ...File) error {
	for i, f := range files {
		if err := f.write(); err != nil {
			for _, begun := range files[:i+1] {
				_ = os.Remove(begun.Path + Unfinished) // the next time takes its place, if this fails
			}
			return err
		}
	}
	for _, f := range files {
		if err := os.Rename(f.Path+Unfinished, f.Path); err != nil {
			return err
		}
		if err := SyncDirectory(filepath.Dir(f.Path)); err != nil {
			return err
		}
	}
	return nil
}

// write puts the new content on the disk, beside the file.
func (f File) write() error { return fill(f.Path+Unfinished, bytes.NewReader(f.Data), f.Mode) }

func fill(path string, from io.Reader, mode os.FileMode) error {
	// Another user may have left a link here, or a file that they can read.
	_ = syscall.Unlink(path) // if something stays, creating the file fails
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// Copy is [Replace] with what from gives, which may be long.
func Copy(path string, from io.Reader, mode os.FileMode) error {
	if err := fill(path+Unfinished, from, mode); err != nil {
		return errors.Join(err, os.Remove(path+Unfinished))
	}
	if err := os.Rename(path+Unfinished, path); err != nil {
		return err
	}
	return SyncDirectory(filepath.Dir(path))
}

// ReplaceLink lets the symbolic link at path point to target, in one step: whoever
// opens it finds the old target or the new one.
func ReplaceLink(path, target string) error {
	if err := os.Remove(path + Unfinished); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.Symlink(target, path+Unfinished); err != nil {
		return err
	}
	if err := os.Rename(path+Unfinished, path); err != nil {
		return err
	}
	return SyncDirectory(filepath.Dir(path))
}

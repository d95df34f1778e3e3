package durable

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

var errNotRegular = errors.New("not a regular file")

// Pending is the new content of a [File]. It is on the disk, under a hidden name.
type Pending struct {
	want    File
	dir     *os.Root
	name    string // in dir
	partial string // the hidden name in dir; empty if there is none
	file    *Locked
}

// Prepare is the first half of [File.Write]. The caller must close the result.
func (f File) Prepare() (*Pending, error) {
	p := &Pending{want: f}
	if err := p.openDirectory(); err != nil {
		return nil, p.pathError(err)
	}
	if err := p.createHiddenFile(); err != nil {
		p.Close()
		return nil, p.pathError(err)
	}
	if err := p.writeAndSync(); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (p *Pending) openDirectory() (err error) {
	path := p.want.Path
	open := os.OpenRoot
	if p.want.Root != nil {
		open = p.want.Root.OpenRoot
	} else if p.want.Preserve {
		path = Target(path)
	}
	dir, name := filepath.Split(path)
	p.name = cmp.Or(name, ".")
	p.dir, err = open(cmp.Or(dir, "."))
	return err
}

// Target returns the file that a path leads to through symbolic links, or the path if there is none.
func Target(path string) string {
	// Only Stat lets the kernel refuse another user's link in a directory like /tmp.
	if _, err := os.Stat(path); err != nil {
		return path
	}
	target, _ := filepath.EvalSymlinks(path)
	return cmp.Or(target, path)
}

// createHiddenFile makes the hidden file, with its final owner and mode.
func (p *Pending) createHiddenFile() error {
	old, err := p.dir.Lstat(p.name)
	switch {
	case errors.Is(err, fs.ErrNotExist): // there is nothing to replace
	case err != nil:
		return err
	case p.want.NoReplace:
		return fs.ErrExist
	case old.Mode().Type() == fs.ModeSymlink: // Commit replaces the link itself
	case !old.Mode().IsRegular():
		return errNotRegular
	case p.want.Preserve:
		// The new file starts private. Until it has the old group, the old mode would let the wrong users open it.
		p.file, p.partial, err = createPartial(p.dir, p.name, 0o600)
		if err != nil {
			return err
		}
		return copyAccess(p.file.File, old)
	}
	p.file, p.partial, err = createPartial(p.dir, p.name, p.want.Mode)
	if err != nil {
		return err
	}
	if p.want.IgnoreUmask {
		return setMode(p.file.File, p.want.Mode)
	}
	return nil
}

// writeAndSync writes the content to the hidden file, and returns when the content is on the disk.
func (p *Pending) writeAndSync() (err error) {
	if p.want.Fill != nil {
		err = p.want.Fill(p.file.File)
	} else {
		_, err = p.file.Write(p.want.Data)
	}
	if err == nil {
		err = p.file.Sync()
	}
	// The caller does not know the hidden name, so the error names the final path.
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Path == p.Name() {
		e.Path = p.want.Path
	}
	return err
}

// Name returns the path of the hidden file.
func (p *Pending) Name() string { return p.file.Name() }

// Commit gives the file its name. A crash can undo this until [SyncDirectory] has returned.
func (p *Pending) Commit() error {
	if p.want.NoReplace {
		// Unlike Rename, Link fails if the name is taken.
		if err := p.dir.Link(p.partial, p.name); err == nil {
			p.removePartial()
			return nil
		}
		// Either the name is taken, or the file system has no links, like FAT.
		_, err := p.dir.Lstat(p.name)
		if err == nil {
			return p.pathError(fs.ErrExist)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return p.pathError(err)
		}
	}
	if err := p.dir.Rename(p.partial, p.name); err != nil {
		return p.pathError(err)
	}
	p.partial = ""
	return nil
}

// Close discards the content, unless it was committed.
func (p *Pending) Close() {
	p.removePartial()
	if p.file != nil {
		_ = p.file.Close() // Sync has reported what could fail
	}
	_ = p.dir.Close()
}

func (p *Pending) removePartial() {
	if p.partial != "" {
		_ = p.dir.Remove(p.partial) // if this fails, the next write removes the file
		p.partial = ""
	}
}

// pathError returns an error with the path that the caller knows, not with the hidden name.
func (p *Pending) pathError(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno
	}
	return &fs.PathError{Op: "write", Path: p.want.Path, Err: err}
}

// setMode sets the permissions of a file or directory that this process has just created.
func setMode(f *os.File, mode fs.FileMode) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Mode().Perm() == mode {
		return nil
	}
	err = f.Chmod(mode | info.Mode()&fs.ModeSetgid)
	if errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported) {
		return nil // the file system has no modes, like FAT
	}
	return err
}

// copyAccess gives a new file the group, mode and owner of the one that it replaces.
func copyAccess(f *os.File, old fs.FileInfo) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	have, _ := info.Sys().(*syscall.Stat_t)
	want, _ := old.Sys().(*syscall.Stat_t)
	mode := old.Mode().Perm()
	others := mode & 0o007
	// systemd kills some services for any chown, so make no needless one.
	if have.Gid != want.Gid {
		if err := f.Chown(-1, int(want.Gid)); err != nil {
			// The file keeps this process's group, which must not get the rights of the old group.
			mode = mode&^0o070 | others<<3
		}
	}
	if err := setMode(f, mode); err != nil {
		return err
	}
	if have.Uid == want.Uid {
		return nil
	}
	// Only root can give a file away, so a failure is normal for other users. If root fails with a private
	// file, the service that owned the old file could not read the new file, so that is an error.
	err = f.Chown(int(want.Uid), -1)
	if os.Geteuid() == 0 && others == 0 {
		return err
	}
	return nil
}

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

// Pending is a [File] whose new content is on the disk under a hidden temporary name, but
// is not committed yet.
type Pending struct {
	want    File
	dir     *os.Root
	name    string // in dir
	partial string // the hidden name in dir; empty if there is none
	file    *Locked
}

// Prepare writes and syncs the content under a temporary name; [Pending.Commit] then puts
// it in place. The caller must close the result.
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

// openDirectory sets p.dir and p.name to the directory and the final name of the file.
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

// Target returns path with its symbolic links resolved, or path itself if that fails.
func Target(path string) string {
	// Call Stat first, so that the kernel can refuse another user's symlink in a directory
	// like /tmp. EvalSymlinks bypasses that protection.
	if _, err := os.Stat(path); err != nil {
		return path
	}
	target, _ := filepath.EvalSymlinks(path)
	return cmp.Or(target, path)
}

// createHiddenFile makes the hidden file, with its final owner and mode. It first checks
// that an existing file at the final name may be replaced. With Preserve, the hidden file
// inherits owner and mode from an existing regular file. In all other cases it gets
// p.want.Mode.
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

// Commit moves the file to its final name. A crash can undo this until [SyncDirectory] has
// returned.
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
		_ = p.file.Close() // Sync has already reported any write error
	}
	_ = p.dir.Close()
}

func (p *Pending) removePartial() {
	if p.partial != "" {
		_ = p.dir.Remove(p.partial) // RemovePartial can remove a leftover later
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
	// Keep the setgid bit that a directory has inherited from its parent.
	err = f.Chmod(mode | info.Mode()&fs.ModeSetgid)
	if errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported) {
		return nil // the file system has no modes, like FAT
	}
	return err
}

// copyAccess gives the new file f the group, mode and owner of the file old, as far as this
// process may.
func copyAccess(f *os.File, old fs.FileInfo) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	have, _ := info.Sys().(*syscall.Stat_t)
	want, _ := old.Sys().(*syscall.Stat_t)
	mode := old.Mode().Perm()
	others := mode & 0o007
	// systemd kills some services for any chown call, so avoid unnecessary ones.
	if have.Gid != want.Gid {
		if err := f.Chown(-1, int(want.Gid)); err != nil {
			// The file keeps this process's group, which must not get the rights of the old
			// group. Give it only the rights of others.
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

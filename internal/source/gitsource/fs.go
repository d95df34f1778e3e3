package gitsource

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"
)

// A [Tree], the verified content of a commit, can be read as a file system without a
// checkout.
var _ fs.ReadLinkFS = (*Tree)(nil)

// Open implements [fs.FS]. It follows symlinks. If a symlink leaves the tree, leads into
// .git or forms a loop, the error wraps [ErrMalformed]. As in Git, name need not be valid
// UTF-8.
func (t *Tree) Open(name string) (fs.File, error) {
	n, err := t.lookup("open", name, true)
	if err != nil {
		return nil, err
	}
	info := fileInfo{n, path.Base(name), t.Time}
	if n.mode.IsDir() {
		return &openDir{info: info, unread: n.children}, nil
	}
	content, err := n.blob.open(new(inflater))
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return &openFile{content, info}, nil
}

// Lstat implements [fs.ReadLinkFS].
func (t *Tree) Lstat(name string) (fs.FileInfo, error) {
	n, err := t.lookup("lstat", name, false)
	if err != nil {
		return nil, err
	}
	return fileInfo{n, n.name, t.Time}, nil
}

// ReadLink implements [fs.ReadLinkFS].
func (t *Tree) ReadLink(name string) (string, error) {
	n, err := t.lookup("readlink", name, false)
	if err != nil {
		return "", err
	}
	if n.mode != modeLink {
		return "", &fs.PathError{Op: "readlink", Path: name, Err: fs.ErrInvalid}
	}
	return string(n.blob.data), nil
}

// lookup returns the node at the path name. It follows symlinks, but the last element only
// if followLast is true. op names the operation in errors.
func (t *Tree) lookup(op, name string, followLast bool) (*node, error) {
	if !fs.ValidPath(strings.ToValidUTF8(name, "?")) {
		return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrInvalid}
	}
	r := resolver{at: t.top}
	parts := strings.Split(name, "/")
	for i, part := range parts {
		next := r.at.child(part)
		err := r.step(part, followLast || i < len(parts)-1)
		if err != nil && next != nil {
			// The step failed at an existing entry, so that entry is an unsafe symlink,
			// which loading has not rejected. Reporting the file as missing would be wrong,
			// because the build may find a file behind this symlink.
			return nil, &fs.PathError{Op: op, Path: name, Err: unsafeLink(next, err)}
		}
		// r.absent means that the path has passed a nonexistent element.
		if err != nil || r.absent {
			return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
		}
	}
	return r.at, nil
}

// fileInfo implements [fs.FileInfo]. If a symlink led to node, name is the symlink's name.
type fileInfo struct {
	node *node
	name string
	time time.Time
}

func (i fileInfo) Name() string       { return i.name }
func (i fileInfo) Mode() fs.FileMode  { return i.node.mode }
func (i fileInfo) ModTime() time.Time { return i.time }
func (i fileInfo) IsDir() bool        { return i.node.mode.IsDir() }
func (i fileInfo) Sys() any           { return nil }

func (i fileInfo) Size() int64 {
	if i.node.blob == nil {
		return 0
	}
	return i.node.blob.size
}

// openFile implements [fs.File].
type openFile struct {
	io.Reader
	info fileInfo
}

func (f *openFile) Stat() (fs.FileInfo, error) { return f.info, nil }
func (f *openFile) Close() error               { return nil }

// openDir implements [fs.ReadDirFile].
type openDir struct {
	info   fileInfo
	unread []*node
}

func (d *openDir) Stat() (fs.FileInfo, error) { return d.info, nil }
func (d *openDir) Close() error               { return nil }

func (d *openDir) Read([]byte) (int, error) {
	return 0, &fs.PathError{Op: "read", Path: d.info.name, Err: errors.New("is a directory")}
}

func (d *openDir) ReadDir(limit int) ([]fs.DirEntry, error) {
	count := len(d.unread)
	if limit > 0 {
		if count == 0 {
			return nil, io.EOF
		}
		count = min(count, limit)
	}
	entries := make([]fs.DirEntry, count)
	for i, n := range d.unread[:count] {
		entries[i] = fs.FileInfoToDirEntry(fileInfo{n, n.name, d.info.time})
	}
	d.unread = d.unread[count:]
	return entries, nil
}

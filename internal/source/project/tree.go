package project

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// readFile reads the file name, and fails if it has more than limit bytes. If the file does
// not exist, found is false and err is nil.
func readFile(tree fs.FS, name string, limit int64) (data []byte, found bool, err error) {
	f, err := tree.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, false, fmt.Errorf("%s is a directory, expected a file", name)
	}
	if data, err = io.ReadAll(io.LimitReader(f, limit+1)); err != nil {
		return nil, false, err
	}
	if int64(len(data)) > limit {
		return nil, false, fmt.Errorf("%s is larger than the limit of %d bytes", name, limit)
	}
	return data, true, nil
}

func exists(tree fs.FS, name string) bool {
	_, err := fs.Stat(tree, name)
	return err == nil
}

// Limits on the work to read a project. The search for its outputs has a separate budget of
// the same size. The size of a tree does not bound that work, because many symlinks can
// lead to one large file, or to their own directory.
const (
	maxReadBytes = 1 << 30
	// maxReadNames counts the entries of each listed directory, and the elements of each path that is looked up.
	maxReadNames = 1 << 22
)

// meteredFS is a file system that limits the work done through it. It fails permanently
// once a limit is exceeded, its context is done, or the tree reports an unsafe symlink,
// such as one that leaves it. Callers may mistake that failure for a missing file, so the
// creator of a meteredFS must check err afterwards.
type meteredFS struct {
	ctx          context.Context // the methods of fs.FS take none
	tree         fs.FS
	bytes, names int
	err          error
}

func (m *meteredFS) spend(bytes, names int) error {
	m.bytes += bytes
	m.names += names
	switch {
	case m.err != nil:
	case m.bytes > maxReadBytes:
		m.err = fmt.Errorf("more than %d bytes would have to be read", maxReadBytes)
	case m.names > maxReadNames:
		m.err = fmt.Errorf("more than %d file names would have to be read", maxReadNames)
	default:
		m.err = context.Cause(m.ctx)
	}
	return m.err
}

func (m *meteredFS) spendLookup(name string) error { return m.spend(0, 1+strings.Count(name, "/")) }

// recordUnsafeLink stores err in m.err if it reports an unsafe symlink and no error is
// stored yet. It returns err.
func (m *meteredFS) recordUnsafeLink(err error) error {
	if m.err == nil && errors.Is(err, gitsource.ErrMalformed) {
		m.err = err
	}
	return err
}

// Open implements [fs.FS]. The returned file cannot list a directory; use
// [meteredFS.ReadDir].
func (m *meteredFS) Open(name string) (fs.File, error) {
	if err := m.spendLookup(name); err != nil {
		return nil, err
	}
	f, err := m.tree.Open(name)
	if err != nil {
		return nil, m.recordUnsafeLink(err)
	}
	return meteredFile{f, m}, nil
}

// Stat implements [fs.StatFS]. Without it, [fs.Stat] would open the file, which can block
// on a named pipe.
func (m *meteredFS) Stat(name string) (fs.FileInfo, error) {
	if err := m.spendLookup(name); err != nil {
		return nil, err
	}
	info, err := fs.Stat(m.tree, name)
	return info, m.recordUnsafeLink(err)
}

// ReadDir implements [fs.ReadDirFS].
func (m *meteredFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := m.spendLookup(name); err != nil {
		return nil, err
	}
	entries, err := fs.ReadDir(m.tree, name)
	if err := m.spend(0, len(entries)); err != nil {
		return nil, err
	}
	return entries, m.recordUnsafeLink(err)
}

type meteredFile struct {
	fs.File

	meter *meteredFS
}

// Read implements [io.Reader].
func (f meteredFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	if err := f.meter.spend(n, 0); err != nil {
		return n, err
	}
	return n, err
}

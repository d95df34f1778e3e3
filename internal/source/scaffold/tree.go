package scaffold

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Limits of what is read of a tree, in bytes. Many links can lead to one large file.
const (
	MaxFile  = 4 << 20
	MaxTotal = 64 << 20
)

// tree reads a source. A file that cannot be read looks empty, so whoever made the tree must check err.
type tree struct {
	Source

	read int
	err  error
}

// has reports whether there is a regular file, or a link to one.
func (t *tree) has(name string) bool {
	info, err := fs.Stat(t.Tree, name)
	return err == nil && info.Mode().IsRegular()
}

// first returns the first of the files that the tree has, or "".
func (t *tree) first(names ...string) string {
	if at := slices.IndexFunc(names, t.has); at >= 0 {
		return names[at]
	}
	return ""
}

// text returns a file without byte order mark and carriage returns, or "" if there is none.
func (t *tree) text(name string) string {
	if !t.has(name) {
		return ""
	}
	data, err := t.readFile(name)
	if err != nil {
		t.err = cmp.Or(t.err, fmt.Errorf("reading %q: %w", name, err))
		return ""
	}
	return strings.ReplaceAll(strings.TrimPrefix(string(data), "\ufeff"), "\r\n", "\n")
}

func (t *tree) readFile(name string) ([]byte, error) {
	if t.read > MaxTotal {
		return nil, fmt.Errorf("the files of the build system have more than %d bytes", MaxTotal)
	}
	f, err := t.Tree.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxFile+1))
	t.read += len(data)
	if len(data) > MaxFile {
		return nil, fmt.Errorf("larger than the limit of %d bytes", MaxFile)
	}
	return data, err
}

// list returns the paths in one directory whose last elements match a pattern, sorted.
func (t *tree) list(dir, pattern string) []string {
	entries, _ := fs.ReadDir(t.Tree, dir) // there may be no such directory
	var paths []string
	for _, e := range entries {
		if ok, _ := path.Match(pattern, e.Name()); ok {
			paths = append(paths, path.Join(dir, e.Name()))
		}
	}
	return paths
}

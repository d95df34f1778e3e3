package backend

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/disk"
)

// The back-ends git and golang keep caches, which the rebuilder may delete when disk space
// is short.
var (
	_ disk.Cache = git{}
	_ disk.Cache = golang{}
)

// CachedPaths returns the entries of the cache of downloaded dependencies, oldest first.
func (g git) CachedPaths() []string { return oldestFirst(g.cfg.Go.Dir, "") }

// CachedPaths returns the compile caches, oldest first. There is one for each build user,
// named uid-N. The operator has chosen their parent directory, so it may hold other files
// too.
func (g golang) CachedPaths() []string { return oldestFirst(g.cfg.Cache, "uid-") }

// oldestFirst returns the paths of the entries of dir whose names begin with prefix, oldest
// first.
func oldestFirst(dir, prefix string) []string {
	entries, _ := os.ReadDir(dir) // The cache may be disabled, or not used yet.
	var files []fs.FileInfo
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && strings.HasPrefix(e.Name(), prefix) {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	paths := make([]string, len(files))
	for i, f := range files {
		paths[i] = filepath.Join(dir, f.Name())
	}
	return paths
}

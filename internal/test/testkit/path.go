package testkit

import (
	"io/fs"
	"os"
	"path/filepath"
)

// root is found before any test changes the working directory. It is empty if the test binary
// runs outside the source tree.
var root = findRoot()

func findRoot() string {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	return ""
}

// Path returns the absolute path of a file of the source tree, such as "docs/README.md".
func Path(elem ...string) string {
	return filepath.Join(root, filepath.Join(elem...))
}

// Input returns path, and makes go test discard its cached result when that file, or a file below
// that directory, changes. Go notices only the files that the test's own process reads, so call
// Input for each file of the source tree that a test passes to another program.
func Input(path string) string {
	// Go records that a directory was opened, and later compares the sizes and times of its entries.
	// A missing file is for the other program to report.
	_ = filepath.WalkDir(path, func(string, fs.DirEntry, error) error { return nil })
	return path
}

package testkit

import (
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

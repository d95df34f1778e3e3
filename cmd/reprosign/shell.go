package main

import (
	"os"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// shellPath quotes a path for a shell where that is needed. A path below the working directory is shortened.
func shellPath(path string) string {
	if dir, err := os.Getwd(); err == nil {
		if rest, ok := strings.CutPrefix(path, dir+"/"); ok {
			path = rest
		}
	}
	if strings.HasPrefix(path, "-") { // it would be a flag
		path = "./" + path
	}
	return words.Shell(path)
}

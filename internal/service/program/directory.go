package program

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Directory checks that this user can write to a directory, or make it.
func (c *Checkup) Directory(what, dir string) {
	found := dir
	at, err := filepath.Abs(dir)
	for err == nil {
		var info fs.FileInfo
		info, err = os.Stat(at)
		if !errors.Is(err, fs.ErrNotExist) {
			if err == nil && !info.IsDir() {
				err = fmt.Errorf("%s is not a directory", at)
			}
			break
		}
		found = dir + ", which will be created"
		err = nil
		at = filepath.Dir(at)
	}
	if err == nil && unix.Access(at, unix.W_OK|unix.X_OK) != nil {
		err = fmt.Errorf("user %d cannot write to %s; run the check as the program's user, or change the owner of the directory", os.Geteuid(), at)
	}
	c.Report(what, found, err)
}

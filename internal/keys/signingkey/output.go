package signingkey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// Modes of files.
const (
	public  fs.FileMode = 0o644
	private fs.FileMode = 0o600
)

// outputFile returns the file to which a new version of c is written: out, which must not
// exist, or c's own file if out is empty. It checks that the file can be written.
func outputFile(c Certificate, out string) (string, error) {
	if out != "" {
		return out, checkNew(out)
	}
	file, err := filepath.EvalSymlinks(c.File)
	if err != nil {
		return "", err
	}
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a file that can be replaced; name a new one with --out", c.File)
	}
	return file, checkWritable(file)
}

// checkNew returns an error unless file does not exist and can be created. Call it before
// signing, so that the device makes no signature that is then lost.
func checkNew(file string) error {
	if _, err := os.Lstat(file); err == nil {
		return fmt.Errorf("%s exists already and is not replaced; it may be the only copy: choose another name", file)
	}
	return checkWritable(file)
}

func checkWritable(file string) error {
	f, err := durable.File{Path: file, Mode: private}.Prepare()
	if err != nil {
		return fmt.Errorf("%s cannot be written: %w; choose another place", file, errors.Unwrap(err))
	}
	f.Close()
	return nil
}

// write writes files with exactly their modes, ignoring the umask, because the signer may
// run as another user.
func write(files ...durable.File) error {
	for i := range files {
		files[i].IgnoreUmask = true
	}
	if err := durable.ReplaceAll(files...); err != nil {
		return fmt.Errorf("writing %s: %w; fix this and run the command again", files[0].Path, err)
	}
	return nil
}

func (c Certificate) asFile(mode fs.FileMode) durable.File {
	return durable.File{Path: c.File, Data: c.Armor(), Mode: mode}
}

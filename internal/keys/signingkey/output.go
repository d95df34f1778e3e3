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

// outputFile returns the file that a new version of a certificate is written to: out, which must be
// new, or the certificate's own file if out is empty.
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

// checkNew returns an error unless a file can be created. The device must not sign for nothing.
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

// write writes files with their modes, whatever the umask: the signer may run as another user.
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

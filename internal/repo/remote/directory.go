package remote

import (
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// The modes of a copy's files and directories, which a web server may have to read.
const (
	fileMode      = 0o644
	directoryMode = 0o755
)

// createFile creates or replaces the file name below root, and creates its directories. It
// does not sync the file, because an interrupted download is never used.
func createFile(root *os.Root, name string, content io.Reader) error {
	if err := root.MkdirAll(path.Dir(name), directoryMode); err != nil {
		return err
	}
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileMode)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}

// createEmpty creates empty files with these names below dir, which must have no symlinks. There
// can be thousands, and [os.Root] would open all directories again for each.
func createEmpty(dir string, names []string) error {
	isCreated := map[string]bool{}
	for _, name := range names {
		file := filepath.Join(dir, name)
		if parent := filepath.Dir(file); !isCreated[parent] {
			isCreated[parent] = true
			if err := os.MkdirAll(parent, directoryMode); err != nil {
				return err
			}
		}
		if err := os.WriteFile(file, nil, fileMode); err != nil {
			return err
		}
	}
	return nil
}

// filesBelow returns the names, relative to dir, of the regular files in the subdirectory
// sub of dir and below it. It skips hidden directories. It follows symlinks, because an
// upload stores the content of their targets. A name that fails [checkName] is an error.
func filesBelow(dir, sub string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(dir, sub))
	if err != nil {
		return nil, err
	}
	var names []string
	for _, entry := range entries {
		name := path.Join(sub, entry.Name())
		if err := checkName(name); err != nil {
			return nil, err
		}
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		if info.Mode().IsRegular() {
			names = append(names, name)
		}
		if !info.IsDir() || strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		below, err := filesBelow(dir, name)
		if err != nil {
			return nil, err
		}
		names = append(names, below...)
	}
	return names, nil
}

// digestsBelow returns the digests of the files that filesBelow finds in dir, by their names.
func digestsBelow(dir string) (map[string]attest.Digest, error) {
	names, err := filesBelow(dir, "")
	if err != nil {
		return nil, err
	}
	digests := map[string]attest.Digest{}
	for _, name := range names {
		digest, _, err := osfile.Digest(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		digests[name] = digest
	}
	return digests, nil
}

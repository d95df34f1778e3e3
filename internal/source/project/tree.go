package project

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// readFile reads a file of at most limit bytes. It is no error if there is none.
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

// Package userfile handles the files that a person names on a command line. To read one, use
// [config.ReadFile] or [config.Open], which also take "-" and pipes.
package userfile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
)

// Mode is the mode of the files that commands write. They are public; internal/config writes secrets.
const Mode = 0o644

// IsPiped reports whether a path is standard input or the end of a pipe that a shell made.
// Its name says nothing about the file, and it can be read only once.
func IsPiped(path string) bool { return path == "-" || strings.HasPrefix(path, "/dev/") }

// Expand replaces patterns such as *.deb, which the shell passes on if they are in
// quotes, by the files that they match.
func Expand(patterns []string) ([]string, error) {
	var files []string
	for _, p := range patterns {
		if _, err := os.Lstat(p); err == nil || !strings.ContainsAny(p, "*?[") {
			files = append(files, p)
			continue
		}
		found, err := filepath.Glob(p)
		if err != nil {
			return nil, failure.Usagef("%s is not a valid pattern for file names", p)
		}
		if len(found) == 0 {
			return nil, failure.Usagef("no file matches %s", p)
		}
		files = append(files, found...)
	}
	return files, nil
}

// Digest hashes a file of any size.
func Digest(path string) (attest.Digest, error) {
	f, err := config.Open(path)
	if err != nil {
		return attest.Digest{}, err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return attest.Digest{}, fmt.Errorf("hashing %s: %w", path, err)
	}
	return attest.Digest(h.Sum(nil)), nil
}

// Write writes a public file. It replaces an existing one only if force is set.
func Write(name string, data []byte, force bool) error { return write(os.OpenFile, name, data, force) }

// WriteIn is [Write] for a name that must not lead out of a directory.
func WriteIn(root *os.Root, name string, data []byte, force bool) error {
	return write(root.OpenFile, name, data, force)
}

func write(open func(string, int, fs.FileMode) (*os.File, error), name string, data []byte, force bool) error {
	flags := os.O_WRONLY | os.O_CREATE | os.O_EXCL
	if force {
		flags = os.O_WRONLY | os.O_CREATE | os.O_TRUNC
	}
	f, err := open(name, flags, Mode)
	if errors.Is(err, fs.ErrExist) {
		return failure.Advise(fmt.Errorf("writing %s: it exists already and is not replaced", name), "choose another place, or give --force")
	}
	if err != nil {
		return fmt.Errorf("writing a file: %w", err)
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	return nil
}

// Package osfile provides small helpers for inspecting and reading files. To write a file,
// use package durable.
package osfile

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Exists reports whether a file or directory exists at path. It follows symbolic links, and
// returns false on any error.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// NameExists is like [Exists], but also returns true for a dangling symbolic link.
func NameExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// IgnoreMissing returns nil if err is [fs.ErrNotExist], and otherwise err.
func IgnoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Digest returns the SHA-256 and the size of a file.
func Digest(path string) (attest.Digest, int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return attest.Digest{}, 0, err
	}
	defer f.Close()
	return ReadDigest(f)
}

// ReadDigest reads r to its end, and returns the SHA-256 and the size of the data.
func ReadDigest(r io.Reader) (attest.Digest, int64, error) {
	h := sha256.New()
	size, err := io.Copy(h, r)
	return attest.Digest(h.Sum(nil)), size, err
}

// ReadOSRelease returns the fields of an os-release(5) file.
func ReadOSRelease(path string) (map[string]string, error) {
	data, err := os.ReadFile(path)
	fields := map[string]string{}
	for line := range strings.Lines(string(data)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		fields[name] = strings.Trim(value, `"'`)
	}
	return fields, err
}

// Same reports whether a and b both exist and are the same file.
func Same(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

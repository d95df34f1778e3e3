// Package userfile reads and writes the public files that a person names on a command line or in
// settings. [ReadFile] and [Open] also take "-" and pipes. Reading works on every system, for
// offline verification; writing requires Unix.
package userfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// IsPiped reports whether path is "-", a device such as /dev/stdin, or one of the pipes that a
// shell creates in /dev/fd. Callers must assume that such a path does not identify the file,
// and can be read only once.
func IsPiped(path string) bool {
	dir := filepath.Dir(path)
	return path == "-" || dir == "/dev" || dir == "/dev/fd"
}

// Expand replaces patterns such as *.deb, which the shell passes on if they are in quotes,
// by the files that they match. It keeps the name of an existing file as it is. A pattern
// without a match is an error.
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

// Digest returns the SHA-256 of the file at path, without loading the file into memory.
func Digest(path string) (attest.Digest, error) {
	f, err := Open(path)
	if err != nil {
		return attest.Digest{}, err
	}
	defer f.Close()
	digest, _, err := osfile.ReadDigest(f)
	if err != nil {
		return attest.Digest{}, fmt.Errorf("hashing %s: %w", path, err)
	}
	return digest, nil
}

// ParseDigest reads a digest as people paste it: also in upper case, or after "sha256:".
func ParseDigest(s string) (attest.Digest, error) {
	return attest.ParseDigest(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(s)), "sha256:"))
}

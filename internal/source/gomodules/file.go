package gomodules

import (
	"bytes"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	modzip "golang.org/x/mod/zip"

	"github.com/reprosign/reprosign/internal/base/fetch"
)

// File is the zip file or the go.mod file of one version of a module.
type File struct {
	Module module.Version
	// Zip is true for the zip file, and false for the go.mod file.
	Zip bool
	Sum string // as in go.sum: h1:…

	// sumFile and line locate Sum in the source tree, for messages.
	sumFile string
	line    int
}

func (f File) location() string { return fmt.Sprintf("%s: line %d", f.sumFile, f.line) }

// Sums yields the files that the text of a go.sum pins. It skips lines that it does not
// understand, so these pin nothing.
func Sums(goSum []byte) iter.Seq[File] {
	return func(yield func(File) bool) {
		n := 0
		for line := range bytes.Lines(goSum) {
			n++
			fields := strings.Fields(string(line))
			if len(fields) != 3 || !strings.HasPrefix(fields[2], "h1:") {
				continue
			}
			version, isMod := strings.CutSuffix(fields[1], "/go.mod")
			f := File{Module: module.Version{Path: fields[0], Version: version}, Zip: !isMod, Sum: fields[2], line: n}
			if module.Check(fields[0], version) == nil && f.Name() != "" && !yield(f) {
				return
			}
		}
	}
}

// Name returns the file's path on a proxy, such as example.org/!hello/@v/v1.0.0.zip. It is
// empty if the module's path or version is invalid.
func (f File) Name() string {
	path, pathErr := module.EscapePath(f.Module.Path)
	version, versionErr := module.EscapeVersion(f.Module.Version)
	switch {
	case pathErr != nil || versionErr != nil:
		return ""
	case f.Zip:
		return path + "/@v/" + version + ".zip"
	}
	return path + "/@v/" + version + ".mod"
}

// limit returns the go command's size limit for the file, in bytes.
func (f File) limit() int64 {
	if f.Zip {
		return modzip.MaxZipFile
	}
	return modzip.MaxGoMod
}

// verify fails with [fetch.ErrMismatch] unless the content has the file's sum.
func (f File) verify(content *os.File) error {
	sum, err := f.hash(content)
	if err != nil {
		return fmt.Errorf("%w: %w", fetch.ErrMismatch, err)
	}
	if sum != f.Sum {
		return fmt.Errorf("%w: it has sum %s, expected %q", fetch.ErrMismatch, sum, f.Sum)
	}
	return nil
}

// hash returns the sum of content in the form of go.sum.
func (f File) hash(content *os.File) (string, error) {
	if !f.Zip {
		return dirhash.Hash1([]string{"go.mod"}, func(string) (io.ReadCloser, error) { return io.NopCloser(content), nil })
	}
	// CheckZip limits how much data is decompressed to compute the sum.
	if _, err := modzip.CheckZip(f.Module, content.Name()); err != nil {
		return "", err
	}
	return dirhash.HashZip(content.Name(), dirhash.Hash1)
}

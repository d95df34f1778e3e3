package repodir

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// Package is a package file on this machine.
type Package struct {
	packaging.Description

	Path   string
	SHA256 attest.Digest // of the file; for an rpm, without reprosign's signature
	// Entry is the package's index entry, as the signer would parse it. For apt, a package
	// for all architectures is in every list, and Entry.List names the list in binary-all.
	Entry repoindex.Entry

	listed indexEntry // Entry as the index has it
}

// ReadPackage describes the package file at path for an index of the format kind. index is
// the index's name, as for [Open]; only the directory in Entry.File depends on it.
func ReadPackage(kind policy.IndexFormat, index, path string) (Package, error) {
	r, err := locate("", kind, index)
	if err != nil {
		return Package{}, err
	}
	p, d, err := r.readFile(path)
	if err != nil {
		return Package{}, fmt.Errorf("reading %s: %w", path, err)
	}
	entries, err := r.writer.parse(p)
	if err != nil {
		return Package{}, fmt.Errorf("no index can list %s: %w", path, err)
	}
	return Package{Description: d, Path: path, SHA256: entries[0].SHA256, Entry: entries[0], listed: p}, nil
}

// Stored returns the packages in the pool (the directory of package files) of an index in
// dir, whether or not the index lists them. Each element of packages is a package name,
// which selects all its versions, or a file name. index is the name for [Open]. Stored
// takes no lock, and skips files that it cannot read.
func Stored(dir string, kind policy.IndexFormat, index string, packages []string) ([]Package, error) {
	r, err := locate(dir, kind, index)
	if err != nil {
		return nil, err
	}
	files, err := r.poolFiles()
	if err != nil {
		return nil, err
	}
	var stored []Package
	for _, file := range files {
		fileName := filepath.Base(file)
		isPrefix := func(name string) bool { return strings.HasPrefix(fileName, name) }
		if !r.isPoolFile(file) || !slices.ContainsFunc(packages, isPrefix) {
			continue
		}
		p, err := ReadPackage(kind, index, r.Path(file))
		if err == nil && (slices.Contains(packages, p.Name) || slices.Contains(packages, fileName)) {
			stored = append(stored, p)
		}
	}
	return stored, nil
}

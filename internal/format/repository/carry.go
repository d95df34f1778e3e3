package repository

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// A publisher can store packages in the pool before their index is signed. These functions store such
// packages, and let a later run list them.

// StoreAdded moves the added packages and signatures into the pool at once, so that they stay there even
// if no index is published. Call it after [Repository.Write].
func (r *Repository) StoreAdded() error {
	if err := r.moveAddedFrom(draftDir); err != nil {
		return fmt.Errorf("storing the new packages in %s: %w", r.dir, err)
	}
	r.change.Added = nil
	return nil
}

// PoolFiles returns the paths of the packages that the pool of an index in dir contains, listed or not.
// index is the name for [Open]. PoolFiles takes no lock, and returns nothing if it cannot read the pool.
func PoolFiles(dir string, kind policy.IndexFormat, index string) []string {
	r, err := locate(dir, kind, index)
	if err != nil {
		return nil
	}
	files, _ := r.poolFiles()
	return slices.DeleteFunc(files, func(file string) bool { return !r.isPoolFile(file) })
}

// CarryOver lists a file of the pool in place of the lower versions that [Repository.Add] would replace.
// Unlike Add, it never displaces a higher version, and displaces the same version only if isRenewal is true.
// A file that is added later may replace the carried file. CarryOver reports whether the next index now lists
// the file.
func (r *Repository) CarryOver(file string, isRenewal bool) (bool, error) {
	p, err := r.describe(r.Path(file))
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", file, err)
	}
	old := r.replacedBy(p)
	mustStay := func(l indexEntry) bool {
		order := r.format.CompareVersions(l.version, p.version)
		return order > 0 || order == 0 && !isRenewal
	}
	if slices.ContainsFunc(old, mustStay) || r.countNewer(p) >= r.VersionsKept() {
		return false, nil
	}
	for _, l := range old {
		r.replaced = append(r.replaced, l.file)
	}
	r.insertEntry(p, old)
	return true, nil
}

// IsDowngrade reports whether [Repository.Add] would replace a higher version with the package at path from.
// It returns false for a file that Add would refuse as unreadable.
func (r *Repository) IsDowngrade(from string) bool {
	p, err := r.describe(from)
	if err != nil {
		return false
	}
	isHigher := func(l indexEntry) bool { return r.format.CompareVersions(l.version, p.version) > 0 }
	return slices.ContainsFunc(r.replacedBy(p), isHigher)
}

// NeededByWrite returns the packages that [Repository.Write] will read. Only pacman needs any: the packages
// whose contents the published files database lacks.
func (r *Repository) NeededByWrite() []string {
	var files []string
	for _, p := range r.packages {
		if r.format.FilesDatabase && p.contents == "" {
			files = append(files, p.file)
		}
	}
	return files
}

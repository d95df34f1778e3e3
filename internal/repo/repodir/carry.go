package repodir

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// A publisher can store packages in the pool, the repository's directory of package files,
// before their index is signed. These functions store such packages, and let a later run
// carry them over into its own index.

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

// CarryOver lists file, which is already in the pool, in the next index, in place of the
// entries that [Repository.Add] would replace. It reports whether it did so.
//
// It does nothing if one of these entries has a higher version, or if file is too old to be
// listed. It replaces an entry of the same version only if isRenewal is true, which means
// that file is the same rpm with the signature of a current key. A file that is added later
// may replace the carried file.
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
	if slices.ContainsFunc(old, mustStay) {
		return false, nil
	}
	others := slices.DeleteFunc(slices.Clone(r.packages), func(l indexEntry) bool { return slices.Contains(old, l) })
	if stays := r.findStaying(append(others, p)); !stays[len(others)] {
		return false, nil
	}
	// Record the displaced files, so that Remove still accepts their names.
	for _, l := range old {
		r.replaced = append(r.replaced, l.file)
	}
	r.insertEntry(p, old)
	return true, nil
}

// IsDowngrade reports whether adding the package at the path from would replace a higher
// version. It returns false if it cannot read the package.
func (r *Repository) IsDowngrade(from string) bool {
	p, err := r.describe(from)
	if err != nil {
		return false
	}
	isHigher := func(l indexEntry) bool { return r.format.CompareVersions(l.version, p.version) > 0 }
	return slices.ContainsFunc(r.replacedBy(p), isHigher)
}

// NeededByWrite returns the package files that [Repository.Write] will read. Only pacman
// needs any: its files database lists the contents of each package, so Write reads the
// packages whose contents are not known yet.
func (r *Repository) NeededByWrite() []string {
	var files []string
	for _, p := range r.packages {
		if r.format.FilesDatabase && p.contents == "" {
			files = append(files, p.file)
		}
	}
	return files
}

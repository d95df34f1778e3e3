package repodir

import (
	"fmt"
	"path/filepath"
	"slices"
)

// Exchange removes the files in remove from the next index, adds the files in add, and
// leaves every other entry unchanged. It is for a caller that has planned the whole
// listing, so it does not replace other versions as [Repository.Add] does. Exchange is
// idempotent.
//
// Only the base names in remove matter. All stored packages with such a name are scheduled
// for deletion, as by [Repository.Remove].
func (r *Repository) Exchange(remove, add []string) error {
	for _, file := range remove {
		name := filepath.Base(file)
		r.remove(name)
		// Also delete unlisted files with this name, such as the same rpm with the
		// signature of an earlier key. Clients with an older index could otherwise still
		// download them.
		for _, stored := range r.storedAs(name) {
			if !slices.Contains(r.change.Removed, stored) {
				r.change.Removed = append(r.change.Removed, stored)
			}
		}
	}
	for _, from := range add {
		if err := r.addBesideOthers(from); err != nil {
			return fmt.Errorf("adding %s: %w", from, err)
		}
	}
	return nil
}

// addBesideOthers adds the package at the path from without replacing other versions of it.
func (r *Repository) addBesideOthers(from string) error {
	p, err := r.describe(from)
	if err != nil {
		return err
	}
	others := r.entriesNamed(p.name)
	if slices.ContainsFunc(others, p.hasSameText) {
		return r.add(from, p, []indexEntry{p}) // This repairs the file if it is missing or damaged.
	}
	if len(others) > 0 && !r.format.ManyArchitectures {
		return fmt.Errorf("the index also lists %s, and %s knows only one version of each package", others[0].file, r.format.Name)
	}
	return r.add(from, p, nil)
}

package repository

import (
	"fmt"
	"path/filepath"
	"slices"
)

// Exchange removes the files in remove from the index, adds the files in add, and leaves
// every other entry unchanged. It is for a caller that has planned the whole listing, so it
// does not replace other versions as [Repository.Add] does. Only the base names in remove
// matter. Exchange is idempotent.
func (r *Repository) Exchange(remove, add []string) error {
	for _, file := range remove {
		name := filepath.Base(file)
		r.remove(name)
		// Clients with an older index could still download a file that has left the index, such as an rpm with the
		// signature of an earlier key.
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

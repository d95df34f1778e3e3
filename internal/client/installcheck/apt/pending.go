package apt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Reasons to refuse a package.
var (
	errUnlisted = errors.New("no index lists this file's SHA-256 under this name and version; " +
		"if it is left from an earlier download, run apt clean and try again")
	errAmbiguous = errors.New("the repository also lists another file under this name and version")
	errRemoval   = errors.New("apt would remove it, which ends these checks; if you want that, run apt remove " + installcheck.OwnPackage)
)

// Pending implements [installcheck.Manager].
//
// That a file is missing from the checked lists proves nothing: apt reuses a file in its cache if
// only the size fits, even after its entry has gone. So a file is left alone only if another
// repository lists its digest, or if it is the user's own.
func (Manager) Pending(ctx context.Context, input io.Reader, locations []string) ([]installcheck.Batch, error) {
	t, err := readTransaction(input)
	if err != nil {
		return nil, fmt.Errorf("reading what apt is about to do: %w", err)
	}
	// A forged relation can make apt remove any package, also without installing one.
	endsChecks := t.removesUnasked(installcheck.OwnPackage)
	if len(t.installs) == 0 && !endsChecks {
		return nil, nil
	}
	c, err := readConfig(ctx, t.settings)
	if err != nil {
		return nil, err
	}
	lists, err := c.lists(ctx)
	if err != nil {
		return nil, err
	}
	files, err := readFiles(t.installs)
	if err != nil {
		return nil, err
	}

	checked, others := divide(lists, locations)
	files = without(files, search(others, files))
	if len(files) > 0 {
		for _, r := range checked {
			r.load(files)
		}
	}
	packages := map[*repository][]installcheck.Package{}
	for _, f := range files {
		for _, r := range origins(f, checked, t, c.cacheDir) {
			packages[r] = append(packages[r], r.describe(f))
		}
	}
	var batches []installcheck.Batch
	for _, r := range checked {
		if endsChecks {
			packages[r] = append(packages[r], installcheck.Package{Name: installcheck.OwnPackage, Err: errRemoval})
		}
		if len(packages[r]) > 0 {
			batches = append(batches, installcheck.Batch{Location: r.location, Mirror: mirror{c, r.base}, Packages: packages[r]})
		}
	}
	return batches, nil
}

func readFiles(installs []install) ([]file, error) {
	var files []file
	for _, i := range installs {
		digest, _, err := osfile.Digest(i.path)
		if err != nil {
			return nil, fmt.Errorf("reading package %s: %w", i.name, err)
		}
		files = append(files, file{i, digest})
	}
	return files, nil
}

// divide returns the repositories at some locations, and the lists of all others.
func divide(all []list, locations []string) (checked []*repository, others []list) {
	others = slices.Clone(all)
	for _, location := range locations {
		r := newRepository(location, all)
		checked = append(checked, r)
		others = slices.DeleteFunc(others, r.has)
	}
	return checked, others
}

// origins returns the checked repositories that a file may be from, given that no other lists it.
func origins(f file, checked []*repository, t *transaction, cacheDir string) []*repository {
	var offering, inPlace []*repository
	for _, r := range checked {
		if r.offered[f] {
			offering = append(offering, r)
		}
		if r.mayInstallInPlace(f) {
			inPlace = append(inPlace, r)
		}
	}
	switch {
	case len(offering) > 0:
		return offering
	case t.names(f.path):
		return nil
	case osfile.Exists(cacheDir) && !sameFile(filepath.Dir(f.path), cacheDir):
		// Mostly the user's own too: apt cuts long command lines short, and other programs tell none.
		return inPlace
	default:
		// All of them, so that one which only warns does not cover for another.
		return checked
	}
}

package apt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// maxListings limits the entries that the verified indexes may have for one name, version
// and architecture.
const maxListings = 64

// Reasons to refuse a package.
var (
	errUnlisted = failure.Advise(errors.New("no index lists this file's SHA-256 under this name, version and architecture, and the command line does not name the file"),
		"if it is left from an earlier download, run apt clean and retry; if it is your own file, install it with apt install ./FILE")
	errAmbiguous = failure.Advise(errors.New("the index also lists another file under this name and version"), "tell the repository's admins")
	errRemoval   = errors.New("apt would remove it, which ends these checks; if you want that, run apt remove " + installcheck.OwnPackage)
)

// transaction implements [installcheck.Transaction]. It combines the plan that apt passes
// to the hook with apt's stored indexes, in order to find the index entries (listings) of
// the files that apt is about to install. A file's identity is the name, version and
// architecture under which apt installs it.
type transaction struct {
	*store
	*plan

	identities map[*installcheck.Package]identity // of the files that Packages has returned
}

// Begin implements [installcheck.Manager]. It returns a nil transaction if apt neither
// unpacks nor removes a package.
func (m Manager) Begin(ctx context.Context, input io.Reader) (installcheck.Transaction, error) {
	p, err := readPlan(input)
	if err != nil {
		return nil, errUnreadablePlan(err)
	}
	if len(p.installs) == 0 && len(p.removals) == 0 && p.parseErr == nil {
		return nil, nil
	}
	s, err := m.openStore(ctx, p.settings, "")
	// A full or read-only disk must not prevent a removal, which may free space.
	if installcheck.IsDiskFault(err) {
		return nil, installcheck.ExcuseRemoval(p, err)
	}
	if err != nil {
		return nil, err
	}
	return &transaction{s, p, map[*installcheck.Package]identity{}}, nil
}

func errUnreadablePlan(cause error) error {
	return fmt.Errorf("reading what apt is about to do: %w", cause)
}

// Packages implements [installcheck.Transaction].
//
// It returns every file that the user has not named on the command line, even if no
// verified index lists it. Such a file can still be from a repository that must be checked:
// apt reuses a cached file if its size matches, even after its entry is gone.
func (t *transaction) Packages(_ context.Context, sources installcheck.Sources) ([]*installcheck.Package, error) {
	if t.parseErr != nil {
		return nil, errUnreadablePlan(t.parseErr)
	}
	packages, err := t.readFiles()
	if err != nil {
		return nil, err
	}
	listings, err := t.findListings(sources.Verified)
	if err != nil {
		return nil, err
	}
	for _, p := range packages {
		p.Listings, p.Err = listingsOfFile(p, listings[t.identities[p]])
	}
	// A forged relation can make apt remove any package, including this program, even if apt installs nothing.
	if t.removesUnasked(installcheck.OwnPackage) {
		packages = append(packages, &installcheck.Package{Name: installcheck.OwnPackage, Err: errRemoval})
	}
	return packages, nil
}

// readFiles returns the files that apt is about to install, without the user's own files.
func (t *transaction) readFiles() (packages []*installcheck.Package, _ error) {
	own := readOwnFiles(t.plan)
	for _, i := range t.installs {
		digest, _, err := osfile.Digest(i.path)
		if err != nil {
			return nil, fmt.Errorf("reading package %s: %w", i.name, err)
		}
		if own.has(digest) {
			continue
		}
		p := &installcheck.Package{Name: i.name, Version: i.version, Path: i.path, SHA256: digest}
		t.identities[p] = i.identity
		packages = append(packages, p)
	}
	return packages, nil
}

// findListings returns the entries in indexes that have the identity of one of the
// transaction's files. It keeps at most maxListings+1 entries for each identity.
func (t *transaction) findListings(indexes []*installcheck.Index) (map[identity][]installcheck.Listing, error) {
	listings := map[identity][]installcheck.Listing{}
	names := map[string]bool{}
	for _, id := range t.identities {
		listings[id] = nil
		names[strings.ToLower(id.name)] = true
	}
	if len(names) == 0 {
		return nil, nil
	}
	for _, x := range indexes {
		err := t.Read(x, func(name string) bool { return names[name] }, func(e repoindex.Entry) error {
			id := identity{e.Name, e.Version, e.Architecture}
			earlier, wanted := listings[id]
			if wanted && len(earlier) <= maxListings {
				listings[id] = append(earlier, installcheck.Listing{Entry: e, Index: x})
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("reading the index of %s: %w", x.Title, err)
		}
	}
	return listings, nil
}

// listingsOfFile returns those entries that have p's digest. entries are the listings with
// p's name, version and architecture. refusal is set if p must be refused even with valid
// evidence.
func listingsOfFile(p *installcheck.Package, entries []installcheck.Listing) (matching []installcheck.Listing, refusal error) {
	var indexesWithOtherDigest []*installcheck.Index
	for _, l := range entries {
		if l.Entry.SHA256 == p.SHA256 {
			matching = append(matching, l)
		} else {
			indexesWithOtherDigest = append(indexesWithOtherDigest, l.Index)
		}
	}
	// If an index lists two files under one identity, apt may have resolved dependencies
	// with the entry of the other file. Different indexes may disagree, because two suites
	// may each have their own build of a version.
	isAmbiguous := func(l installcheck.Listing) bool { return slices.Contains(indexesWithOtherDigest, l.Index) }
	switch {
	case len(entries) > maxListings:
		return matching, fmt.Errorf("it is listed more than %d times", maxListings)
	case len(matching) == 0:
		return nil, errUnlisted
	case slices.ContainsFunc(matching, isAmbiguous):
		return matching, errAmbiguous
	}
	return matching, nil
}

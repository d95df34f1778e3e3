package apt

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// maxListings limits the entries that a repository has for one version of a package.
const maxListings = 64

// repository is a checked repository. Whoever has stolen its key writes its lists.
type repository struct {
	location string
	base     address
	lists    []list

	// These are set by load.
	listings map[identity][]installcheck.Listing
	names    map[string]bool // of the files, in lower case; true if it lists any version
	offered  map[file]bool   // files whose digest it lists
	damage   error           // why the listings may be incomplete
}

func newRepository(location string, all []list) *repository {
	r := &repository{location: location, base: parseAddress(location)}
	for _, l := range all {
		if r.has(l) {
			r.lists = append(r.lists, l)
		}
	}
	if len(r.lists) > 0 {
		r.base = r.lists[0].source // with today's scheme and credentials
	}
	return r
}

func (r *repository) has(l list) bool { return l.source.place() == r.base.place() }

// load finds all entries that apt may have taken for some files.
func (r *repository) load(files []file) {
	r.listings = map[identity][]installcheck.Listing{}
	r.names = map[string]bool{}
	for _, f := range files {
		r.listings[f.identity] = nil
		r.names[strings.ToLower(f.name)] = false
	}
	for _, l := range r.lists {
		if err := l.read(func(content io.Reader) error { return r.loadList(l, content) }); err != nil {
			r.damage = fmt.Errorf("the repository's index cannot be checked: %w", err)
			r.offered = search(r.lists, files)
			return
		}
	}
	r.offered = map[file]bool{}
	for _, f := range files {
		r.offered[f] = slices.ContainsFunc(r.listings[f.identity], func(l installcheck.Listing) bool { return l.Entry.SHA256 == f.sha256 })
	}
}

func (r *repository) loadList(l list, content io.Reader) error {
	index := l.releasePath()
	release, err := readRelease(index)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(release.Files, func(f repoindex.File) bool { return f.Name == l.name })
	if i < 0 {
		return fmt.Errorf("%s has no SHA-256 of %s", index, l.name)
	}
	named := release.Files[i]
	named.SHA512 = attest.Digest512{} // one digest binds the list, and this one takes longer
	pending := func(name string) bool {
		_, found := r.names[name]
		return found
	}
	return repoindex.SearchList(named, content, pending, func(e repoindex.Entry) error {
		r.names[strings.ToLower(e.Name)] = true
		id := identity{e.Name, e.Version, e.Architecture}
		earlier, wanted := r.listings[id]
		if len(earlier) == maxListings {
			return fmt.Errorf("it is listed more than %d times", maxListings)
		}
		if wanted {
			r.listings[id] = append(earlier, installcheck.Listing{Entry: e, Index: index})
		}
		return nil
	})
}

// readRelease reads an InRelease or Release file, whose size apt has limited.
func readRelease(path string) (*repoindex.Release, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if strings.HasSuffix(path, "_InRelease") {
		if text, _, err = openpgp.DecodeCleartext(text); err != nil {
			return nil, fmt.Errorf("%s was not signed by reprosign, so it has no evidence: %w", path, err)
		}
	}
	return repoindex.ParseRelease(text)
}

// mayInstallInPlace reports whether a file outside apt's cache can be from this repository.
// The name is enough, because apt merges an entry for version 0:1 with another's for version 1.
func (r *repository) mayInstallInPlace(f file) bool {
	local := slices.ContainsFunc(r.lists, func(l list) bool { return !l.source.alwaysCached() })
	return local && (r.damage != nil || r.names[strings.ToLower(f.name)])
}

// describe returns a file that may be from this repository with its entries, or with the reason to refuse it.
func (r *repository) describe(f file) installcheck.Package {
	p := installcheck.Package{Name: f.name, Version: f.version, Path: f.path, SHA256: f.sha256}
	listings := r.listings[f.identity]
	switch {
	case r.damage != nil:
		p.Err = r.damage
	case !r.offered[f]:
		p.Err = errUnlisted
	case slices.ContainsFunc(listings, func(l installcheck.Listing) bool { return l.Entry.SHA256 != f.sha256 }):
		// apt may have followed the relations of that entry.
		p.Err = errAmbiguous
	default:
		p.Listings = listings
	}
	return p
}

package pacman

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// maxInput bounds the names of a transaction, in bytes.
const maxInput = 16 << 20

var errNotCached = errors.New("its file is in no CacheDir of pacman.conf")

// transaction implements [installcheck.Transaction].
type transaction struct {
	*store

	line    commandLine
	targets map[string]bool                  // the names that pacman is about to install
	entries map[string]map[string]entry      // what listed has read, by the path of the database
	origins map[*installcheck.Package]string // the repository of each package that Packages has returned
}

// entry is what a database says about a package.
type entry struct {
	repoindex.Entry

	signature string // in base64; empty if the database has none
}

// Begin implements [installcheck.Manager].
func (Manager) Begin(ctx context.Context, input io.Reader) (installcheck.Transaction, error) {
	names, err := readNames(input)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	t, err := newTransaction(ctx, parentCommandLine(), names)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// readNames reads the input of the hook. A line with a slash is the path of this program, which
// is about to be removed. If something is installed too, a database may have asked for that.
func readNames(input io.Reader) (map[string]bool, error) {
	text, err := io.ReadAll(io.LimitReader(input, maxInput+1))
	if err != nil {
		return nil, fmt.Errorf("reading the names of the packages: %w", err)
	}
	if len(text) > maxInput {
		return nil, fmt.Errorf("the names of the packages have more than %d bytes", maxInput)
	}
	names := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		names[strings.TrimSuffix(line, "\n")] = true
	}
	switch {
	case !slices.Contains(text, '/'):
		return names, nil
	case len(names) == 1:
		return nil, nil
	}
	return nil, failure.Advise(failure.Newf(failure.Unverified, "this transaction would remove %s, and so end the checks", installcheck.OwnPackage),
		"if you want that, run pacman -R %s first", installcheck.OwnPackage)
}

func newTransaction(ctx context.Context, line commandLine, names map[string]bool) (*transaction, error) {
	c, err := readConfig(ctx, line)
	if err != nil {
		return nil, err
	}
	if !osfile.Exists(c.lockFile()) {
		return nil, failure.Advise(fmt.Errorf("the databases of this transaction are not those in %s", c.dbPath),
			"set DBPath in pacman.conf, or run pacman itself inside this system")
	}
	// What a file depends on still comes from the repositories.
	if file, ok := packaging.ParseFileName(path.Base(line.onlyTarget())); ok && line.files {
		delete(names, file.Name)
	}
	s := &store{config: c, names: c.repositories, locked: true}
	if !line.known {
		s.names = c.allDatabases() // the program may have other sections than pacman.conf
	}
	return &transaction{s, line, names, map[string]map[string]entry{}, map[*installcheck.Package]string{}}, nil
}

// Packages implements [installcheck.Transaction].
func (t *transaction) Packages(ctx context.Context, sources installcheck.Sources) ([]*installcheck.Package, error) {
	var packages []*installcheck.Package
	for _, x := range sources.Verified {
		entries, err := t.listed(databasePath(x))
		if err != nil {
			return nil, fmt.Errorf("reading the database of %s: %w", x.Title, err)
		}
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			if p, possible := t.find(installcheck.Listing{Entry: entries[name].Entry, Index: x}); possible {
				t.origins[p] = x.Location
				packages = append(packages, p)
			}
		}
	}
	for _, x := range sources.Others {
		for _, p := range t.signedWithOurKey(ctx, x, sources) {
			t.origins[p] = x.Location
			packages = append(packages, p)
		}
	}
	return packages, nil
}

// listed returns the entries of a database for the names of the transaction.
func (t *transaction) listed(database string) (map[string]entry, error) {
	if entries, ok := t.entries[database]; ok {
		return entries, nil
	}
	entries := map[string]entry{}
	wanted := func(name string) bool { return t.targets[name] }
	err := readDatabase(database, wanted, func(e repoindex.Entry, signature string) error {
		entries[e.Name] = entry{e, signature}
		return nil
	})
	if osfile.IgnoreMissing(err) != nil {
		return nil, err
	}
	t.entries[database] = entries
	return entries, nil
}

// find returns the file that pacman installs if it has chosen an entry, and whether it can have.
func (t *transaction) find(l installcheck.Listing) (p *installcheck.Package, possible bool) {
	p = &installcheck.Package{Name: l.Entry.Name, Version: l.Entry.Version, Listings: []installcheck.Listing{l}}
	for _, p.Path = range t.cached(l.Entry.File) {
		p.SHA256, _, p.Err = osfile.Digest(p.Path)
		switch {
		case p.Err != nil:
			return p, true
		case l.Entry.HasSignature:
			p.Err = failure.Advise(errors.New("its entry contains a signature, so pacman does not compare its SHA-256"), "tell the repository's admins")
			return p, true
		case p.SHA256 == l.Entry.SHA256:
			return p, true
		}
	}
	missing := failure.Advise(errNotCached, "add the cache there, or run pacman itself inside this system")
	return &installcheck.Package{Name: p.Name, Version: p.Version, Listings: p.Listings, Err: missing}, !t.line.known
}

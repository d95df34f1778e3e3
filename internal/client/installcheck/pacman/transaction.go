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

// maxInput limits the hook's input, a list of package names, in bytes.
const maxInput = 16 << 20

var errNotCached = errors.New("its file is not in any CacheDir of pacman.conf")

// transaction implements [installcheck.Transaction]. pacman passes the hook only the names
// of the packages that it is about to install. So the transaction looks up these names in
// the repositories' databases, and searches pacman's caches for the files that the entries
// describe.
type transaction struct {
	*store

	targets map[string]bool                  // the names that pacman is about to install
	entries map[string]map[string]entry      // caches targetEntries, by the path of the database
	origins map[*installcheck.Package]string // the repository of each package that Packages has returned
}

// entry is a package's entry in a database.
type entry struct {
	repoindex.Entry

	signature string // in base64; empty if the database has none
}

// Begin implements [installcheck.Manager].
func (m Manager) Begin(ctx context.Context, input io.Reader) (installcheck.Transaction, error) {
	names, err := awaitNames(ctx, input)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, nil
	}
	t, err := newTransaction(ctx, parentCommandLine(), names)
	if err != nil {
		return nil, err
	}
	t.scratch = m.Scratch
	return t, nil
}

// IsRemoval implements [installcheck.Plan]. For a removal, Begin returns no transaction.
func (*transaction) IsRemoval() bool { return false }

// awaitNames is [readNames], but returns when ctx ends. The input stays open if somebody runs the hook by hand.
func awaitNames(ctx context.Context, input io.Reader) (map[string]bool, error) {
	var names map[string]bool
	done := make(chan error, 1)
	go func() {
		var err error
		names, err = readNames(input)
		done <- err
	}()
	select {
	case err := <-done:
		return names, err
	case <-ctx.Done():
		return nil, fmt.Errorf("reading the names of the packages: %w", context.Cause(ctx))
	}
}

// readNames reads the names of the packages from the hook's input.
//
// A line with a slash is the path of this program, and means that pacman is about to remove
// the program. If that is the only line, readNames returns no names, which lets the removal
// pass. If pacman also installs something, readNames returns an error, because a forged
// database may have caused the removal.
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
	// No line is a path, so the program stays installed.
	case !slices.Contains(text, '/'):
		return names, nil
	// The program's path is the only line.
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
	// The calling program holds the lock of its databases. If there is no lock here, it
	// uses other databases.
	if !osfile.Exists(c.lockFile()) {
		return nil, failure.Advise(fmt.Errorf("the databases of this transaction are not those in %s", c.dbPath),
			"set DBPath in pacman.conf, or run pacman itself inside this system")
	}
	// With pacman -U and a single target, that file is the user's own choice and is not
	// checked. Its dependencies are checked, because they come from the repositories.
	if file, ok := packaging.ParseFileName(path.Base(line.onlyTarget())); ok && line.targetsAreFiles {
		delete(names, file.Name)
	}
	s := &store{config: c, line: line, names: c.repositories, inTransaction: true}
	if !line.known {
		// The calling program is not a pacman whose command line can be read, so it may use
		// other repositories and settings than pacman.conf.
		s.names = c.allDatabases()
		c.clearSigLevels()
	}
	return &transaction{s, names, map[string]map[string]entry{}, map[*installcheck.Package]string{}}, nil
}

// Packages implements [installcheck.Transaction]. It returns the files that pacman may
// install from the verified databases. It adds, as refused, the files of other repositories
// that may be signed with the key of a checked repository; see
// [transaction.signedWithOurKey].
func (t *transaction) Packages(ctx context.Context, sources installcheck.Sources) ([]*installcheck.Package, error) {
	var packages []*installcheck.Package
	for _, x := range sources.Verified {
		entries, err := t.targetEntries(databasePath(x))
		if err != nil {
			return nil, fmt.Errorf("reading the database of %s: %w", x.Title, err)
		}
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			if p, possible := t.findCachedFile(installcheck.Listing{Entry: entries[name].Entry, Index: x}); possible {
				t.origins[p] = x.Location
				packages = append(packages, p)
			}
		}
	}
	for _, x := range sources.Others {
		signed := t.signedWithOurKey(ctx, x, sources)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		for _, p := range signed {
			t.origins[p] = x.Location
			packages = append(packages, p)
		}
	}
	return packages, nil
}

// targetEntries returns a database's entries for the packages that pacman is about to install.
func (t *transaction) targetEntries(database string) (map[string]entry, error) {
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

// findCachedFile returns the cached file that pacman installs if it has chosen the entry l.
// possible reports whether pacman may have chosen l. p.Err is set in three cases:
//
//   - A cached file is unreadable.
//   - A file is cached, and the entry contains a signature. pacman then accepts the file
//     regardless of its SHA-256.
//   - No cache has a file with the entry's file name and SHA-256. p.Err then wraps
//     errNotCached, and possible is true only if pacman's command line is unknown, because
//     there may be other caches.
func (t *transaction) findCachedFile(l installcheck.Listing) (p *installcheck.Package, possible bool) {
	p = &installcheck.Package{Name: l.Entry.Name, Version: l.Entry.Version, Listings: []installcheck.Listing{l}}
	for _, cached := range t.cachedPaths(l.Entry.File) {
		p.Path = cached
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
	missing := failure.Advise(errNotCached, "add the cache directory to pacman.conf as a CacheDir, or run pacman itself inside this system")
	return &installcheck.Package{Name: p.Name, Version: p.Version, Listings: p.Listings, Err: missing}, !t.line.known
}

package pacman

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Reconsider implements [installcheck.Transaction]. pacman gives the hook only package
// names, and several repositories may list the same name. So the check may have refused a
// package that pacman has not chosen. Reconsider deletes a package from refused if pacman
// takes that name from another repository, or if the package is a copy of a file that has
// passed.
func (t *transaction) Reconsider(ctx context.Context, _ installcheck.Sources, refused map[*installcheck.Package]error) {
	// t.origins has every package that [transaction.Packages] has returned. Those that are
	// not in refused count as passed.
	passed := map[attest.Digest]bool{}
	for p := range t.origins {
		if refused[p] == nil {
			passed[p.SHA256] = true
		}
	}
	for p, refusal := range refused {
		if ctx.Err() != nil {
			return // the remaining packages stay refused
		}
		// A package without listings is from an unchecked repository, and was refused for
		// being signed with a checked repository's key. That is harmless if the same file
		// has passed the check.
		if len(p.Listings) == 0 && passed[p.SHA256] {
			delete(refused, p)
			continue
		}
		refused[p] = t.checkFromOtherRepository(t.origins[p], p, refusal)
		if refused[p] == nil {
			delete(refused, p)
		}
	}
}

// checkFromOtherRepository returns nil if it can conclude that pacman installs another
// repository's package instead of p, or that the choice makes no difference. Otherwise it
// returns refusal. origin is the repository that lists p.
//
// It is not enough that the other repository comes first in pacman.conf, because pacman can
// also choose an entry for its version, its group, or what it provides or replaces.
func (t *transaction) checkFromOtherRepository(origin string, p *installcheck.Package, refusal error) error {
	other, e := t.preferredRepository(origin, p.Name)
	// Each of the three conclusions below requires a preferred repository whose file is in
	// a cache.
	if other == "" || len(t.cachedPaths(e.File)) == 0 {
		return refusal
	}
	target := other + "/" + p.Name
	// pacman's command line (t.line) names only this package, and not as a file with -U. So
	// pacman has taken it from the preferred repository.
	if only := t.line.onlyTarget(); !t.line.targetsAreFiles && (only == target || only == p.Name) {
		return nil
	}
	// Relations includes the file's SHA-256. If both entries have the same file and
	// dependencies, it does not matter which one pacman has chosen. A package without Err
	// has exactly one listing; see [transaction.findCachedFile].
	if p.Err == nil && p.Listings[0].Entry.Relations == e.Relations {
		return nil
	}
	// The refused file is in no cache, and the other repository's version is cached but not installed. That
	// indicates that the calling program uses the caches of pacman.conf, and has downloaded the other package.
	if errors.Is(p.Err, errNotCached) && !osfile.Exists(filepath.Join(t.dbPath, "local", e.Name+"-"+e.Version)) {
		return nil
	}
	return failure.Advise(refusal, "if you want the package of %s, install it first: %s", other, words.Shell("pacman", "-S", target))
}

// preferredRepository returns the repository from which pacman takes a package that it is
// asked for by name, and the entry there. If the only target on pacman's command line is
// REPOSITORY/NAME, that is REPOSITORY. Otherwise it is the first repository that offers the
// name. It returns "" if the search reaches origin first, finds no entry, or cannot read a
// database.
func (t *transaction) preferredRepository(origin, name string) (string, repoindex.Entry) {
	named, isNamed := strings.CutSuffix(t.line.onlyTarget(), "/"+name)
	for _, repository := range t.repositories {
		if isNamed && repository != named {
			continue
		}
		if repository == origin {
			break
		}
		entries, err := t.targetEntries(t.database(repository))
		if err != nil {
			break
		}
		if e, ok := entries[name]; ok && (isNamed || t.installsFrom(repository)) {
			return repository, e.Entry
		}
	}
	return "", repoindex.Entry{}
}

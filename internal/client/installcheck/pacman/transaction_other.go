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

// Reconsider implements [installcheck.Transaction].
func (t *transaction) Reconsider(_ context.Context, _ installcheck.Sources, refused map[*installcheck.Package]error) {
	passed := map[attest.Digest]bool{}
	for p := range t.origins {
		if refused[p] == nil {
			passed[p.SHA256] = true
		}
	}
	for p, refusal := range refused {
		// Another repository may carry a copy of a file that has evidence, with the signature of our key.
		if len(p.Listings) == 0 && passed[p.SHA256] {
			delete(refused, p)
			continue
		}
		refused[p] = t.reconsider(t.origins[p], p, refusal)
		if refused[p] == nil {
			delete(refused, p)
		}
	}
}

// reconsider returns nil if pacman installs another repository's package of the same name, and not
// the refused one. That the other repository comes first does not show this: an entry can also be
// chosen for its version, its group, or what it provides or replaces.
func (t *transaction) reconsider(checked string, p *installcheck.Package, refusal error) error {
	other, e := t.preferred(checked, p.Name)
	if other == "" || len(t.cached(e.File)) == 0 {
		return refusal
	}
	target := other + "/" + p.Name
	if only := t.line.onlyTarget(); !t.line.files && (only == target || only == p.Name) {
		return nil
	}
	// With the same file and relations, it does not matter which entry pacman has chosen.
	if p.Err == nil && p.Listings[0].Entry.Relations == e.Relations {
		return nil
	}
	// A version that is cached but not installed is the sign that a program uses the caches of pacman.conf.
	if errors.Is(p.Err, errNotCached) && !osfile.Exists(filepath.Join(t.dbPath, "local", e.Name+"-"+e.Version)) {
		return nil
	}
	return failure.Advise(refusal, "if you want the package of %s, install it first: %s", other, words.Shell("pacman", "-S", target))
}

// preferred returns the repository from which pacman takes a name that it is asked for, and the
// entry there. It returns "" for the checked repository, and if it cannot tell.
func (t *transaction) preferred(checked, name string) (string, repoindex.Entry) {
	named, isNamed := strings.CutSuffix(t.line.onlyTarget(), "/"+name)
	for _, repository := range t.repositories {
		if isNamed && repository != named {
			continue
		}
		if repository == checked {
			break
		}
		entries, err := t.listed(t.database(repository))
		if err != nil {
			break
		}
		if e, ok := entries[name]; ok && (isNamed || t.installsFrom(repository)) {
			return repository, e.Entry
		}
	}
	return "", repoindex.Entry{}
}

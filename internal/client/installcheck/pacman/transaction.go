package pacman

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// maxInput bounds the names of a transaction, in bytes.
const maxInput = 16 << 20

var errNotCached = errors.New("its file is in no CacheDir of pacman.conf")

// transaction is what pacman is about to install.
type transaction struct {
	*config

	line    commandLine
	names   map[string]bool
	entries map[string]map[string]repoindex.Entry // what listed has read, by repository
}

// Pending implements [installcheck.Manager].
func (Manager) Pending(ctx context.Context, input io.Reader, locations []string) ([]installcheck.Batch, error) {
	names, err := readNames(input)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	t, err := newTransaction(ctx, parentCommandLine(), names)
	if err != nil {
		return nil, err
	}
	var batches []installcheck.Batch
	for _, repository := range locations {
		if packages := t.packages(ctx, repository); len(packages) > 0 {
			batches = append(batches, installcheck.Batch{
				Location: repository, Mirror: t.mirror(repository), Packages: packages,
				Reconsider: func(p installcheck.Package, refusal error) error { return t.reconsider(repository, p, refusal) },
			})
		}
	}
	return batches, nil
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
	if !osfile.Exists(filepath.Join(c.dbPath, "db.lck")) {
		return nil, failure.Advise(fmt.Errorf("the databases of this transaction are not those in %s", c.dbPath),
			"set DBPath in pacman.conf, or run pacman itself inside this system")
	}
	// What a file depends on still comes from the repositories.
	if file, ok := packaging.ParseFileName(path.Base(line.onlyTarget())); ok && line.files {
		delete(names, file.Name)
	}
	return &transaction{c, line, names, map[string]map[string]repoindex.Entry{}}, nil
}

// packages returns those that may come from a repository.
func (t *transaction) packages(ctx context.Context, repository string) (packages []installcheck.Package) {
	if t.line.known && !slices.Contains(t.repositories, repository) {
		return nil
	}
	entries, err := t.listed(repository)
	if err != nil {
		err = failure.Advise(fmt.Errorf("reading %s: %w", t.database(repository), err), "run pacman -Syy; if that does not help, tell the repository's admins")
		for _, name := range t.listedForPacman(ctx, repository) {
			packages = append(packages, installcheck.Package{Name: name, Err: err})
		}
		return packages
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if p, possible := t.find(installcheck.Listing{Entry: entries[name], Index: t.database(repository)}); possible {
			packages = append(packages, p)
		}
	}
	return packages
}

// listed returns a repository's entries for the names of the transaction.
func (t *transaction) listed(repository string) (map[string]repoindex.Entry, error) {
	if entries, ok := t.entries[repository]; ok {
		return entries, nil
	}
	database, err := os.Open(t.database(repository))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer database.Close()
	entries := map[string]repoindex.Entry{}
	wanted := func(name string) bool { return t.names[name] }
	err = repoindex.SearchPacman(database, wanted, func(e repoindex.Entry) error {
		entries[e.Name] = e
		return nil
	})
	if err != nil {
		return nil, err
	}
	t.entries[repository] = entries
	return entries, nil
}

// listedForPacman returns the names of the transaction that pacman finds in a malformed database,
// so that this does not stop other repositories. If pacman does not say, it returns all.
func (t *transaction) listedForPacman(ctx context.Context, repository string) []string {
	names := slices.Sorted(maps.Keys(t.names))
	tool := process.Tool{Program: "pacman", Args: []string{"-Slq", "--config", "/dev/stdin", "--dbpath", t.dbPath}}
	tool.Stdin = strings.NewReader("[" + repository + "]\nSigLevel = Never\n")
	out, _, err := tool.Output(ctx)
	if err != nil {
		return names
	}
	listed := strings.Split(out, "\n")
	return slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(listed, name) })
}

// find returns the file that pacman installs if it has chosen an entry, and whether it can have.
func (t *transaction) find(l installcheck.Listing) (p installcheck.Package, possible bool) {
	p = installcheck.Package{Name: l.Entry.Name, Version: l.Entry.Version}
	for _, p.Path = range t.cached(l.Entry.File) {
		p.SHA256, _, p.Err = osfile.Digest(p.Path)
		switch {
		case p.Err != nil:
			return p, true
		case l.Entry.HasSignature:
			p.Err = failure.Advise(errors.New("its entry contains a signature, so pacman does not compare its SHA-256"), "tell the repository's admins")
			return p, true
		case p.SHA256 == l.Entry.SHA256:
			p.Listings = []installcheck.Listing{l}
			return p, true
		}
	}
	missing := failure.Advise(errNotCached, "add the cache there, or run pacman itself inside this system")
	return installcheck.Package{Name: p.Name, Version: p.Version, Err: missing}, !t.line.known
}

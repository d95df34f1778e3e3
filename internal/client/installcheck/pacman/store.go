package pacman

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// store implements [installcheck.Store] for the databases (pacman's indexes) that pacman
// has downloaded, one for each repository.
type store struct {
	*config

	line          commandLine // of the pacman that runs the hook; the zero value outside a transaction
	names         []string    // the repositories whose databases pacman may use
	inTransaction bool        // a pacman runs the hook, and holds the lock of the databases
}

// Mirror implements [installcheck.Store].
func (s *store) Mirror(location string) (installcheck.Mirror, error) {
	if len(s.repositories) == 0 {
		return nil, fmt.Errorf("%w: pacman.conf has no repositories", installcheck.ErrNotConfigured)
	}
	if !slices.Contains(s.repositories, location) {
		return nil, fmt.Errorf("%w: pacman.conf has only %s", installcheck.ErrNotConfigured, words.And(s.repositories))
	}
	return s.mirror(location), nil
}

// Indexes implements [installcheck.Store].
func (s *store) Indexes() (indexes []*installcheck.Index) {
	keyrings := sync.OnceValues(readKeyrings)
	for _, name := range s.names {
		database := s.database(name)
		x := &installcheck.Index{
			Title:    "[" + name + "]",
			Location: name,
			Name:     name,
			IsAt:     func(location string) bool { return location == name },
			Mirror:   s.mirror(name),
			Keyrings: keyrings,
			Dir:      filepath.Dir(database),
			ID:       filepath.Base(database),
		}
		if osfile.Exists(database) {
			x.Main = x.ID
		}
		if osfile.Exists(database+".sig") && !s.ignoresDatabaseSignature(name) {
			x.Signature = x.ID + ".sig"
		}
		if s.ignoresDatabaseSignature(name) {
			x.Misconfigured = "pacman does not download the database's signature, which the check needs; " +
				"add DatabaseRequired to the end of this section's SigLevel, and run pacman -Syy"
		}
		indexes = append(indexes, x)
	}
	return indexes
}

func databasePath(x *installcheck.Index) string { return filepath.Join(x.Dir, x.Main) }

// Read implements [installcheck.Store].
func (*store) Read(x *installcheck.Index, wanted func(string) bool, each func(repoindex.Entry) error) error {
	return readDatabase(databasePath(x), wanted, func(e repoindex.Entry, _ string) error { return each(e) })
}

func readDatabase(path string, wanted func(string) bool, each func(e repoindex.Entry, signature string) error) error {
	database, err := os.Open(path)
	if err != nil {
		return err
	}
	defer database.Close()
	return repoindex.SearchPacmanSigned(database, wanted, each)
}

// StrayLists implements [installcheck.Store]. A database has no separate lists.
func (*store) StrayLists(*installcheck.Index) []installcheck.List { return nil }

// ChangeIndexes implements [installcheck.Store]. It takes pacman's lock, unless the calling
// pacman holds it. Otherwise another pacman could read a forged database, and run the hook
// just after change has removed that database, so that the hook would miss the forgery.
func (s *store) ChangeIndexes(change func() error) error {
	if s.inTransaction {
		return change()
	}
	lock := durable.File{Path: s.lockFile(), NoReplace: true}
	err := lock.Write()
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("pacman is running, or has left its lock %s", lock.Path)
	}
	if err != nil {
		return err
	}
	err = change()
	return errors.Join(err, os.Remove(lock.Path))
}

// IsUsual implements [installcheck.Store]. It is false during a transaction, because
// pacman's command line may then have replaced the machine's configuration.
func (s *store) IsUsual() bool { return !s.inTransaction }

// Upcoming implements [installcheck.Store]. It returns the versions that an upgrade would
// install, and those in the caches. It leaves out installed versions, whose files pacman
// keeps in its cache.
func (s *store) Upcoming(ctx context.Context) []installcheck.Version {
	versions := slices.Concat(s.upgrades(ctx), s.cachedVersions())
	return slices.DeleteFunc(versions, func(v installcheck.Version) bool {
		return osfile.Exists(filepath.Join(s.dbPath, "local", v.Name+"-"+v.Version))
	})
}

// upgrades returns the versions that pacman -Su would install. It ignores errors: if pacman
// cannot plan an upgrade, it downloads nothing either.
func (s *store) upgrades(ctx context.Context) (versions []installcheck.Version) {
	out, _ := s.line.query(ctx, "pacman", "-Su", "--noconfirm", "--print-format", "%n %v", "--dbpath", s.dbPath)
	for line := range strings.Lines(out) {
		if fields := strings.Fields(line); len(fields) == 2 {
			versions = append(versions, installcheck.Version{Name: fields[0], Version: fields[1]})
		}
	}
	return versions
}

func (s *store) cachedVersions() (versions []installcheck.Version) {
	for _, cache := range s.caches {
		files, _ := os.ReadDir(cache) // a missing cache is empty
		for _, file := range files {
			if named, ok := packaging.ParseFileName(file.Name()); ok {
				versions = append(versions, installcheck.Version{Name: named.Name, Version: named.Version})
			}
		}
	}
	return versions
}

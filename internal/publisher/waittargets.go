package publisher

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/indexformat"
	"github.com/reprosign/reprosign/internal/lookup"
	"github.com/reprosign/reprosign/internal/userfile"
)

// ExpandTargets reads targets for [Client.Wait]. Besides what [lookup.ParseTarget] takes, an argument
// may be a pattern for file names, a directory (the packages and programs below it), or a repository
// index (the packages that it lists).
func ExpandTargets(args []string) ([]lookup.Target, error) {
	args, err := userfile.Expand(args)
	if err != nil {
		return nil, err
	}
	var targets []lookup.Target
	for _, arg := range args {
		var more []lookup.Target
		info, err := os.Stat(arg)
		switch {
		case err == nil && info.IsDir():
			more, err = targetsBelow(arg)
		case err == nil && isIndexName(filepath.Base(arg)):
			more, err = listedIn(arg)
		default:
			more, err = lookup.ParseTargets([]string{arg})
		}
		if err != nil {
			return nil, err
		}
		if len(more) == 0 {
			return nil, failure.Usagef("%s contains no packages or programs", arg)
		}
		targets = append(targets, more...)
	}
	return targets, nil
}

// targetsBelow finds the files in a directory that say themselves that they are
// packages or programs; checksums, signatures and build logs are not waited for.
func targetsBelow(dir string) ([]lookup.Target, error) {
	var targets []lookup.Target
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := config.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil || packaging.KindOf(f, info.Size()) == packaging.File {
			return err
		}
		t, err := lookup.ParseTarget(path)
		targets = append(targets, t)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("looking for packages: %w", err)
	}
	return targets, nil
}

// isIndexName tells the index of a repository from a package or a program.
func isIndexName(name string) bool {
	return slices.ContainsFunc(indexformat.All(), func(f *indexformat.Format) bool { return f.IsFileName(name) })
}

// listedIn returns the packages of a repository index, by their digests.
func listedIn(path string) ([]lookup.Target, error) {
	x, err := ReadIndex(path)
	if err != nil {
		return nil, err
	}
	var targets []lookup.Target
	known := map[attest.Digest]bool{}
	take := func(e repoindex.Entry) error {
		if !known[e.SHA256] { // several lists may name a file
			known[e.SHA256] = true
			targets = append(targets, lookup.Target{Given: e.File, Digest: e.SHA256})
		}
		return nil
	}
	if err := x.Packages(take); err != nil {
		return nil, err
	}
	return targets, nil
}

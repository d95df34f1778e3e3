package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/userfile"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// expandTargets reads what wait is given. A directory stands for the packages and
// programs below it, a repository index for the packages that it lists.
func expandTargets(args []string) ([]target, error) {
	args, err := userfile.Expand(args)
	if err != nil {
		return nil, err
	}
	var targets []target
	for _, arg := range args {
		var more []target
		info, err := os.Stat(arg)
		switch {
		case err == nil && info.IsDir():
			more, err = targetsBelow(arg)
		case err == nil && isIndexName(filepath.Base(arg)):
			more, err = listedIn(arg)
		default:
			more, err = parseTargets([]string{arg})
		}
		if err != nil {
			return nil, err
		}
		if len(more) == 0 {
			return nil, failure.Usagef("%s holds no package and no program", arg)
		}
		targets = append(targets, more...)
	}
	return targets, nil
}

// targetsBelow finds the files in a directory that say themselves that they are
// packages or programs; checksums, signatures and build logs are not waited for.
func targetsBelow(dir string) ([]target, error) {
	var targets []target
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
		if err != nil || backend.Kind(f, info.Size()) == backend.KindFile {
			return err
		}
		t, err := parseTarget(path)
		targets = append(targets, t)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("looking for packages: %w", err)
	}
	return targets, nil
}

func isIndexName(name string) bool { return name == "Release" || strings.Contains(name, ".db") }

// listedIn returns the packages of a repository index, by their digests.
func listedIn(path string) ([]target, error) {
	x, err := publisher.ReadIndex(path)
	if err != nil {
		return nil, err
	}
	var targets []target
	known := map[string]bool{}
	take := func(e repoindex.Entry) error {
		if digest := e.SHA256.String(); !known[digest] { // several lists may name a file
			known[digest] = true
			targets = append(targets, target{given: e.File, digest: e.SHA256})
		}
		return nil
	}
	if err := x.Packages(take); err != nil {
		return nil, err
	}
	return targets, nil
}

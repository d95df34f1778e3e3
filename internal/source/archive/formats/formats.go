// Package formats dispatches to the implementation for an archive format, apt or pacman. It
// holds the only list of these implementations.
//
// Call [ParseTarget] with the user's argument, [Open] with the target's format, and then
// [archive.Catalog.Plan].
package formats

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
)

// format holds the functions that are specific to one package manager's archives.
type format struct {
	name policy.IndexFormat

	open func(context.Context, archive.Config) (archive.Catalog, error)
	// isLocal reports whether a path describes a build in this format.
	isLocal func(path string) bool
	// complete checks and completes a target. arg is its package URL, or its path.
	complete func(t *archive.Target, arg string) error
	// checkForAll, if not nil, checks that a configuration has the settings needed to plan
	// any source in the archives.
	checkForAll func(archive.Config) error
}

var formats = []format{
	{name: policy.IndexApt, open: opener(apt.Open), isLocal: apt.IsBuildInfo, complete: apt.CompleteTarget},
	{name: policy.IndexPacman, open: opener(pacman.Open), isLocal: pacman.HasPKGBUILD, complete: pacman.CompleteTarget, checkForAll: pacman.CheckPackagingURL},
}

func formatNamed(name policy.IndexFormat) (format, error) {
	for _, f := range formats {
		if f.name == name {
			return f, nil
		}
	}
	return format{}, fmt.Errorf("unknown archive format %q; a newer version of reprosign may support it", name)
}

// opener converts the constructor of a concrete catalog to one that returns the interface,
// which is nil on error.
func opener[C archive.Catalog](open func(context.Context, archive.Config) (C, error)) func(context.Context, archive.Config) (archive.Catalog, error) {
	return func(ctx context.Context, c archive.Config) (archive.Catalog, error) {
		catalog, err := open(ctx, c)
		if err != nil {
			return nil, err
		}
		return catalog, nil
	}
}

// Open reads the indexes of the archives in c that have the format name. It fails if there
// are none, or if the format is unknown.
func Open(ctx context.Context, name policy.IndexFormat, c archive.Config) (archive.Catalog, error) {
	f, err := formatNamed(name)
	if err != nil {
		return nil, err
	}
	return f.open(ctx, c)
}

// OpenAll reads the indexes of all archives in c, and returns one catalog per format. If a
// format lacks a required setting, it is skipped with a warning, unless it is the only
// format in use.
func OpenAll(ctx context.Context, c archive.Config) (archive.Catalogs, error) {
	used := map[policy.IndexFormat]bool{}
	for _, a := range c.Archives {
		used[a.Format] = true
	}
	all := archive.Catalogs{}
	for _, name := range slices.Sorted(maps.Keys(used)) {
		f, err := formatNamed(name)
		if err == nil && f.checkForAll != nil {
			err = f.checkForAll(c)
		}
		if errors.Is(err, archive.ErrNotSet) && len(used) > 1 {
			c.Warnf("skipping the %v", err)
			continue
		}
		var catalog archive.Catalog
		if err == nil {
			catalog, err = f.open(ctx, c)
		}
		if err != nil {
			all.Close()
			return nil, err
		}
		all[name] = catalog
	}
	return all, nil
}

// IsTarget reports whether [ParseTarget] handles arg: a package URL, a .buildinfo, or a
// directory with a PKGBUILD.
func IsTarget(arg string) bool {
	_, local := localFormat(arg)
	return local || purl.Is(arg)
}

func localFormat(path string) (policy.IndexFormat, bool) {
	at := slices.IndexFunc(formats, func(f format) bool { return f.isLocal(path) })
	if at < 0 {
		return "", false
	}
	return formats[at].name, true
}

// ParseTarget parses arg, for which [IsTarget] must be true. machine (the architecture of
// the build machines) and build are the user's other options, and may be zero. It returns a
// usage error if they contradict arg.
func ParseTarget(arg, machine string, build archive.Build) (archive.Target, error) {
	var t archive.Target
	var err error
	if purl.Is(arg) {
		t, err = archive.ParsePackageURL(arg)
	} else if name, ok := localFormat(arg); ok {
		t.Format = name
	} else {
		err = failure.Usagef("%s is not a package URL, a .buildinfo or a directory with a PKGBUILD", arg)
	}
	if err != nil {
		return archive.Target{}, err
	}
	f, err := formatNamed(t.Format)
	if err != nil {
		return archive.Target{}, err
	}
	t.Machine = machine
	t.Build = build
	err = f.complete(&t, arg)
	return t, err
}

package recipe

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// GitOptions holds the options for the two steps of [FromGit].
type GitOptions struct {
	Fetch gitsource.Options
	Plan  project.Options
}

// Git is the recipe for a tag, with the files on this machine that it needs.
type Git struct {
	*project.Plan

	// Checked is the verified Git source that the recipe was made from.
	Checked *gitsource.Source
	// Files are the local files that the build needs: the Git packs, and the files that
	// [Git.AddEnvironment] adds.
	Files []archive.File
}

// FromGit writes the objects of the tag t as Git packs into the existing directory dir, and
// makes the recipe that builds them. The recipe has no build environment until
// [Git.AddEnvironment] is called. The caller must close the result.
func FromGit(ctx context.Context, t gitsource.Target, dir string, o GitOptions) (*Git, error) {
	o.Fetch.Select = project.Selector(t.Subdirectory)
	source, err := gitsource.Fetch(ctx, t, dir, o.Fetch)
	if err != nil {
		return nil, err
	}
	g := &Git{Checked: source}
	if g.Plan, err = project.NewPlan(ctx, source, o.Plan); err != nil {
		err = scaffold.AdviseOnMissingLocks(ctx, scaffold.SourceOf(source), err)
		return nil, errors.Join(err, source.Close())
	}
	for _, pack := range source.Packs {
		g.Files = append(g.Files, archive.File{File: buildenv.File{SHA256: pack.SHA256, Size: pack.Size}, Path: filepath.Join(dir, pack.Name)})
	}
	return g, nil
}

// AddEnvironment pins the packages that the build requires. Call it at most once, and not for a
// build in an image.
func (g *Git) AddEnvironment(ctx context.Context, c archive.Config) error {
	e, err := apt.PackageEnvironment(ctx, c, g.Packages)
	if errors.Is(err, apt.ErrNotInstallable) {
		return failure.New(failure.Usage, g.AdviseOnPackages(err))
	}
	if err != nil {
		return err
	}
	g.Files = append(g.Files, e.Files...)
	return g.SetEnvironment(e.List)
}

// Close closes the packs.
func (g *Git) Close() error { return g.Checked.Close() }

package archive

import (
	"cmp"
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// This file holds the names that Catalog replaces, until their last caller is gone.

// Published is [Apt.Plan] for a name.
func (a *Apt) Published(ctx context.Context, name, version string, b Build) ([]Plan, error) {
	return a.planPublished(ctx, name, version, b)
}

// Rebuild is [Apt.Plan] for a .buildinfo.
func (a *Apt) Rebuild(ctx context.Context, info *BuildInfo, options string) (*Plan, error) {
	return a.planRebuild(ctx, info, options)
}

// Download is [Plan.Download] for one file.
func (a *Apt) Download(ctx context.Context, p Published, dir string) (string, error) {
	paths, err := (&Plan{Published: []Published{p}, client: a.cache.client}).Download(ctx, dir)
	if err != nil {
		return "", err
	}
	return paths[0], nil
}

// HasPKGBUILD is part of [IsTarget].
func HasPKGBUILD(dir string) bool { return hasPKGBUILD(dir) }

// Pacman is a [Config].
type Pacman struct {
	Archives                   []policy.Archive
	Keyring                    []byte
	Cache, PKGBUILD, Packaging string
}

// Open is [OpenPacman].
func (p Pacman) Open(ctx context.Context) (*PacmanArchives, error) {
	keyring, err := storeData(p.Cache, p.Keyring)
	if err != nil {
		return nil, err
	}
	return OpenPacman(ctx, Config{Archives: p.Archives, Keyring: keyring.Path, Cache: p.Cache, Packaging: cmp.Or(p.PKGBUILD, p.Packaging)})
}

// Environment is [PacmanArchives.Environment].
func (p Pacman) Environment(ctx context.Context, architecture string, installed []packaging.InstalledPackage, at time.Time) (buildenv.List, error) {
	a, err := p.Open(ctx)
	if err != nil {
		return buildenv.List{}, err
	}
	return a.Environment(ctx, architecture, installed, at)
}

// PacmanPlan is a [Plan].
type PacmanPlan struct {
	Source, Version, Architecture, Scratch string
	Recipe                                 attest.Recipe
	Environment                            buildenv.List
	Files                                  []File
	Published                              []string
}

func oldPlan(p Plan, err error) (PacmanPlan, error) {
	old := PacmanPlan{p.Source, p.Version, p.Architecture, p.scratch, p.Recipe, p.List, p.Files, nil}
	for _, f := range p.Published {
		old.Published = append(old.Published, f.path)
	}
	return old, err
}

// Published is [PacmanArchives.Plan] for a name.
func (a *PacmanArchives) Published(ctx context.Context, wanted packaging.InstalledPackage) (PacmanPlan, error) {
	return oldPlan(a.planPublished(ctx, wanted))
}

// Built is [PacmanArchives.Plan] for a directory.
func (a *PacmanArchives) Built(ctx context.Context, dir string) (PacmanPlan, error) {
	return oldPlan(a.planBuilt(ctx, dir))
}

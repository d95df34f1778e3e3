package pacman

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/lockfile"
)

// addLocks finds the lock files in sources, such as Cargo.lock, whose packages the build
// would probably download, and lists them in a parameter of the recipe. Builds have no
// network, so rebuilders download those packages beforehand.
//
// installed is the build environment, and dir contains the PKGBUILD. repositories holds the
// clones of the Git sources that have no bundle in dir, by name.
func (p *planner) addLocks(ctx context.Context, plan *archive.Plan, installed []packaging.InstalledPackage, sources []source, repositories map[string]*gitsource.Mirror, dir string) error {
	script, err := readSmall(dir, pkgbuildName, maxPackaging)
	if err != nil {
		return err
	}
	build := lockfile.PKGBUILD{PKGBUILD: string(script)}
	for _, i := range installed {
		build.Installed = append(build.Installed, i.Name)
	}
	if !build.Needed() {
		return nil
	}
	var found lockfile.Sources
	for _, s := range sources {
		// For a cloned Git source, search the files of its chosen commit.
		if s.needsPin(dir) {
			if err := found.AddTar(ctx, EscapeName(s.repository()+GitPin), repositories[s.repository()].Archive); err != nil {
				return err
			}
			continue
		}
		err := found.AddFile(ctx, EscapeName(s.name), p.fileOf(plan, s, dir))
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil { // makepkg may never unpack this source
			p.config.Warnf("%s %s: %v", plan.Source, plan.Version, err)
		}
	}
	choice, err := found.Choose(build)
	if err != nil {
		return fmt.Errorf("%w: %w", archive.ErrUnbuildable, err)
	}
	for _, reason := range choice.LeftOut {
		p.config.Warnf("%s %s: the build does not get the packages of a lock file: %v", plan.Source, plan.Version, reason)
	}
	if choice.Names != nil {
		plan.Recipe.Parameters[lockfile.PKGBUILDParameter] = strings.Join(choice.Names, " ")
	}
	return nil
}

// fileOf returns the path of a source that [planner.addSource] has verified.
func (p *planner) fileOf(plan *archive.Plan, s source, dir string) string {
	beside := filepath.Join(dir, s.name)
	if _, err := os.Stat(beside); err == nil {
		return beside
	}
	return filepath.Join(p.downloadsDir(plan), EscapeName(s.name))
}

// downloadsDir returns the directory for downloaded sources, which are those not next to
// the PKGBUILD.
func (p *planner) downloadsDir(plan *archive.Plan) string {
	return filepath.Join(p.scratch, "sources", plan.Source+"-"+plan.Version)
}

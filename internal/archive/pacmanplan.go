package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
)

// PacmanPlan is how to build what a PKGBUILD made.
type PacmanPlan struct {
	Source, Version, Architecture string
	Recipe                        attest.Recipe
	Environment                   buildenv.List
	// Files are local files that rebuilders cannot download: sources without URL.
	Files []PacmanFile
	// Published are local paths of the packages that the build must give.
	Published []string
	// Scratch is the directory in the cache with what only this plan needs. It may be removed once
	// the release is requested.
	Scratch string
}

// PacmanFile is a source of the recipe that is on this machine.
type PacmanFile struct {
	attest.Source

	Path string
}

const pkgbuildName = "PKGBUILD"

// HasPKGBUILD reports whether a path is a directory with a PKGBUILD.
func HasPKGBUILD(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, pkgbuildName))
	return err == nil
}

// Published plans to build a published package again, with the others of its PKGBUILD. The name
// may be that of the PKGBUILD. Without a version the newest one is built.
func (a *PacmanArchives) Published(ctx context.Context, wanted packaging.InstalledPackage) (PacmanPlan, error) {
	if wanted.Name == "" || strings.Contains(wanted.String(), "/") {
		return PacmanPlan{}, fmt.Errorf("%q is not the name of a package", wanted)
	}
	own := a.forSource(wanted.Name, wanted.Version)
	published, err := own.published(ctx, wanted)
	if err != nil {
		return PacmanPlan{}, err
	}
	return own.plan(ctx, published, a.config.PKGBUILD)
}

// Built plans to build the packages again that makepkg made in a directory with a PKGBUILD.
func (a *PacmanArchives) Built(ctx context.Context, dir string) (PacmanPlan, error) {
	info, err := readSrcInfo(dir, "")
	if err != nil {
		return PacmanPlan{}, err
	}
	built, err := builtIn(dir, info)
	if err != nil {
		return PacmanPlan{}, err
	}
	return a.forSource(info.base, info.version).plan(ctx, built, dir)
}

// pacmanPlanner makes one plan. It has a copy of the archives, since it adds their snapshots.
type pacmanPlanner struct {
	PacmanArchives

	scratch string
}

// plans is the directory that holds each [PacmanPlan.Scratch].
func (a *PacmanArchives) plans() string { return filepath.Join(a.config.Cache, "plans") }

func (a *PacmanArchives) forSource(name, version string) *pacmanPlanner {
	p := &pacmanPlanner{*a, filepath.Join(a.plans(), url.PathEscape(name+"@"+version))}
	p.places = slices.Clone(a.places)
	return p
}

// builtIn lists the packages in a directory that makepkg made of the PKGBUILD there.
func builtIn(dir string, info srcInfo) ([]string, error) {
	all, err := filepath.Glob(filepath.Join(dir, "*"+pacmanEndings[0]))
	if err != nil {
		return nil, err
	}
	var built []string
	for _, file := range all {
		head, err := readHead(file)
		if err != nil {
			return nil, err
		}
		if head.Source == info.base && head.Version == info.version {
			built = append(built, file)
		}
	}
	if built == nil {
		return nil, fmt.Errorf("no package of %s %s is in %s; build it there with makepkg first: a package says what was installed then", info.base, info.version, dir)
	}
	return built, nil
}

// published downloads a package, and the others of the same PKGBUILD and version. No database
// lists an old version; then it is the package alone.
func (p *pacmanPlanner) published(ctx context.Context, wanted packaging.InstalledPackage) ([]string, error) {
	var all []packaging.InstalledPackage
	for _, e := range p.listed(wanted.Name, wanted.Version) {
		all = append(all, packaging.InstalledPackage{Name: e.Name, Version: e.Version, Architecture: e.Architecture})
	}
	if all == nil && wanted.Version == "" {
		return nil, fmt.Errorf("no archive of the suite lists package %s; for a removed one name the version too", wanted.Name)
	}
	if all == nil {
		all = append(all, wanted)
	}
	slices.SortFunc(all, func(a, b packaging.InstalledPackage) int { return strings.Compare(a.Name, b.Name) })
	var files []string
	for _, w := range all {
		found, err := p.find(ctx, w)
		if err != nil {
			return nil, err
		}
		file, _, err := p.download(ctx, found, filepath.Join(p.scratch, "packages"))
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

func readHead(file string) (packaging.PacmanHead, error) {
	f, err := os.Open(file)
	if err != nil {
		return packaging.PacmanHead{}, err
	}
	defer f.Close()
	head, err := packaging.ReadPacmanHead(f)
	if err != nil {
		return packaging.PacmanHead{}, fmt.Errorf("%s: %w", file, err)
	}
	return head, nil
}

// plan plans to build packages again that one call of makepkg made.
func (p *pacmanPlanner) plan(ctx context.Context, published []string, dir string) (PacmanPlan, error) {
	plan := PacmanPlan{Published: published, Scratch: p.scratch}
	build, err := buildOf(published)
	if err != nil {
		return plan, err
	}
	plan.Source, plan.Version = build.Base, build.Version
	fail := func(err error) (PacmanPlan, error) {
		return PacmanPlan{}, fmt.Errorf("%s %s: %w", plan.Source, plan.Version, err)
	}
	if len(build.Installed) == 0 {
		return fail(errors.New("its .BUILDINFO lists no installed packages; build it on a system whose packages pacman manages"))
	}
	if dir == "" {
		if dir, err = p.fetchPackaging(ctx, build); err != nil {
			return fail(err)
		}
	}
	if err := p.addSnapshots(ctx, build.Date); err != nil {
		return fail(err)
	}
	plan.Architecture = architectureOf(build.Installed)
	if err := p.recipe(ctx, &plan, build, dir); err != nil {
		return fail(err)
	}
	return plan, nil
}

// buildOf reads how packages were built, by one call of makepkg.
func buildOf(packages []string) (packaging.BuildInfo, error) {
	var first packaging.BuildInfo
	for i, file := range packages {
		head, err := readHead(file)
		if err != nil {
			return first, err
		}
		build, err := packaging.ParseBuildInfo(head.BuildInfo)
		if err != nil {
			return first, fmt.Errorf("%s: %w", file, err)
		}
		build.Name, build.Architecture = "", "" // the packages differ in these
		if i == 0 {
			first = build
		}
		if !reflect.DeepEqual(build, first) {
			return first, fmt.Errorf("%s and %s were not built together: their .BUILDINFO differs in more than the name", packages[0], file)
		}
	}
	return first, nil
}

// architectureOf returns that of the machine. Packages for any are built on one, too.
func architectureOf(installed []packaging.InstalledPackage) string {
	for _, p := range installed {
		if p.Architecture != "any" {
			return p.Architecture
		}
	}
	return "any"
}

// recipe writes plan.Recipe, plan.Environment and plan.Files.
func (p *pacmanPlanner) recipe(ctx context.Context, plan *PacmanPlan, build packaging.BuildInfo, dir string) error {
	info, err := readSrcInfo(dir, plan.Architecture)
	if err != nil {
		return err
	}
	if info.base != build.Base || info.version != build.Version {
		return fmt.Errorf("%s in %s is of %s %s; write it again with makepkg --printsrcinfo > %[1]s", srcInfoName, dir, info.base, info.version)
	}
	script, err := pacmanSource{name: pkgbuildName}.check(dir)
	if err != nil {
		return err
	}
	if script.SHA256 != build.PKGBUILD {
		return fmt.Errorf("the package was built from another PKGBUILD than that in %s: its SHA-256 is %v, want %v", dir, script.SHA256, build.PKGBUILD)
	}
	plan.Recipe = attest.Recipe{Backend: "archlinux", Parameters: map[string]string{
		"builddir": build.BuildDir, "packager": build.Packager, "source_date_epoch": strconv.FormatInt(build.Date.Unix(), 10),
		"buildenv": strings.Join(build.BuildEnv, " "), "options": strings.Join(build.Options, " "),
	}}
	for name, value := range map[string]string{"startdir": build.StartDir, "buildtool": build.Tool, "buildtoolver": build.ToolVersion} {
		if value != "" {
			plan.Recipe.Parameters[name] = value
		}
	}
	plan.local(script, filepath.Join(dir, pkgbuildName))
	for _, s := range info.sources {
		if err := p.source(ctx, plan, s, dir); err != nil {
			return err
		}
	}
	if err := p.addConfig(ctx, plan, build); err != nil {
		return err
	}
	// Last, since it takes a request for each package.
	if plan.Environment, err = p.environment(ctx, plan.Architecture, build.Installed); err != nil {
		return err
	}
	list, err := plan.Environment.Encode()
	if err != nil {
		return err
	}
	file := filepath.Join(p.scratch, "environments", attest.SHA256(list).String()+".json")
	if err := writeCached(file, list); err != nil {
		return err
	}
	plan.local(attest.Source{Name: buildenv.SourceName, SHA256: attest.SHA256(list), Size: int64(len(list))}, file)
	slices.SortFunc(plan.Recipe.Sources, func(a, b attest.Source) int { return strings.Compare(a.Name, b.Name) })
	return plan.Recipe.Check()
}

// local adds a source that rebuilders get from the coordinators.
func (p *PacmanPlan) local(s attest.Source, path string) {
	p.Recipe.Sources = append(p.Recipe.Sources, s)
	p.Files = append(p.Files, PacmanFile{Source: s, Path: path})
}

// source adds a source of the PKGBUILD. It is downloaded unless it is in dir, where makepkg
// leaves it too. Only files in dir go to the coordinators: nobody has signed the .SRCINFO, and its
// URLs could name the publisher's key, or a server that only the publisher reaches.
func (p *pacmanPlanner) source(ctx context.Context, plan *PacmanPlan, s pacmanSource, dir string) error {
	found, err := s.check(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	downloadable := !s.git && attest.CheckURL(s.url) == nil && !strings.HasPrefix(s.url, "file:")
	switch {
	case missing && s.git:
		repository := strings.TrimSuffix(s.name, gitBundle)
		return fmt.Errorf("source %s is a git repository, which rebuilders get as a file: git clone --mirror %s %s && git -C %[3]s bundle create %s --all",
			repository, s.url, filepath.Join(dir, repository), filepath.Join("..", s.name))
	case missing && !downloadable:
		return fmt.Errorf("source %s has no plain https or http URL: put the file into %s", s.name, dir)
	case missing:
		var file string
		if file, err = p.store(ctx, s.url, filepath.Join(p.scratch, "sources", plan.Source+"-"+plan.Version), s.name); err == nil {
			if found, err = s.check(filepath.Dir(file)); err != nil {
				err = errors.Join(err, os.Remove(file)) // the server may send the right one next time
			}
		}
	}
	if err != nil {
		return fmt.Errorf("source %s: %w", s.name, err)
	}
	if downloadable {
		found.URLs = []string{s.url}
		plan.Recipe.Sources = append(plan.Recipe.Sources, found)
		return nil
	}
	plan.local(found, filepath.Join(dir, s.name))
	return nil
}

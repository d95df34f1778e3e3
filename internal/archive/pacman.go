package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// Pacman makes plans for packages of distributions that use pacman.
type Pacman struct {
	Archives []policy.Archive // those of the suite
	Keyring  []byte           // certificates that the packages are signed with
	Cache    string           // directory for downloads
	Client   *http.Client     // nil is one with the defaults of Go
	// PKGBUILD is the directory with the PKGBUILD of a published package. Without it, the
	// PKGBUILD comes from the URL in Packaging.
	PKGBUILD string
	// Packaging is the URL of a .tar.gz with the PKGBUILD of a version. {base} and {tag} in it
	// stand for the name of the PKGBUILD and its version, as Arch Linux writes them in URLs.
	Packaging string
	// Config is a makepkg.conf for packages that were not built with devtools. If it is empty,
	// that of the build environment counts.
	Config string
}

// PacmanPlan is how to build what a PKGBUILD made.
type PacmanPlan struct {
	Source, Version, Architecture string
	Recipe                        attest.Recipe
	Environment                   buildenv.List
	// Files are local files that rebuilders cannot download: sources without URL.
	Files []PacmanFile
	// Published are local paths of the packages that the build must give.
	Published []string
}

// PacmanFile is a source of the recipe that is on this machine.
type PacmanFile struct {
	attest.Source

	Path string
}

// IsPacman reports whether [Pacman.Plan] is for a target: a package URL that begins with
// pkg:alpm/, or a directory with a PKGBUILD.
func IsPacman(target string) bool {
	if strings.HasPrefix(target, packageURL) {
		return true
	}
	_, err := os.Stat(filepath.Join(target, pkgbuildName))
	return err == nil
}

// Plan plans to build packages again. The target is a published package, such as
// pkg:alpm/arch/bash@5.3.3-2, or without version for the newest one. Or it is a directory with
// a PKGBUILD and the packages that makepkg made of it.
func (p Pacman) Plan(ctx context.Context, target string) (PacmanPlan, error) {
	archives, err := p.open(ctx)
	if err != nil {
		return PacmanPlan{}, err
	}
	if !strings.HasPrefix(target, packageURL) {
		built, err := builtIn(target)
		if err != nil {
			return PacmanPlan{}, err
		}
		return p.plan(ctx, archives, built, target)
	}
	wanted, err := parsePackageURL(target)
	if err != nil {
		return PacmanPlan{}, err
	}
	published, err := archives.published(ctx, wanted)
	if err != nil {
		return PacmanPlan{}, err
	}
	return p.plan(ctx, archives, published, p.PKGBUILD)
}

const (
	packageURL   = "pkg:alpm/"
	pkgbuildName = "PKGBUILD"
)

// parsePackageURL reads pkg:alpm/DISTRIBUTION/NAME@VERSION?arch=ARCHITECTURE. Version and
// architecture can be missing. The policy says where packages come from, not the distribution.
func parsePackageURL(target string) (packaging.InstalledPackage, error) {
	var p packaging.InstalledPackage
	rest, qualifiers, _ := strings.Cut(strings.TrimPrefix(target, packageURL), "?")
	_, rest, ok := strings.Cut(rest, "/")
	name, version, _ := strings.Cut(rest, "@")
	values, err := url.ParseQuery(qualifiers)
	p.Architecture = values.Get("arch")
	values.Del("arch")
	var errs [2]error
	p.Name, errs[0] = url.PathUnescape(name)
	p.Version, errs[1] = url.PathUnescape(version)
	if !ok || p.Name == "" || strings.Contains(p.Name+p.Version+p.Architecture, "/") || len(values) > 0 || errors.Join(err, errs[0], errs[1]) != nil {
		return p, fmt.Errorf("%q is not of the form %sarch/NAME@VERSION?arch=ARCHITECTURE", target, packageURL)
	}
	return p, nil
}

// builtIn lists the packages in a directory that makepkg made of the PKGBUILD there.
func builtIn(dir string) ([]string, error) {
	info, err := readSrcInfo(dir, "")
	if err != nil {
		return nil, err
	}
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

func (p Pacman) open(ctx context.Context) (*pacmanArchives, error) {
	a := &pacmanArchives{pacmanFetcher: pacmanFetcher{client: p.Client, cache: p.Cache}}
	var keys []string
	for _, archive := range p.Archives {
		if archive.Format == policy.IndexPacman {
			keys = append(keys, archive.Keys...)
		}
	}
	if keys == nil {
		return nil, errors.New("the suite has no archive for pacman; add one to the policy")
	}
	var err error
	if a.keys, err = openpgp.ReadKeyring(p.Keyring, keys); err != nil {
		return nil, err
	}
	for _, archive := range p.Archives {
		if archive.Format != policy.IndexPacman {
			continue
		}
		if err := a.addPlace(ctx, archive, "", archive.URLs); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// published downloads a package, and the others of the same PKGBUILD and version. No database
// lists an old version; then it is the package alone.
func (a *pacmanArchives) published(ctx context.Context, wanted packaging.InstalledPackage) ([]string, error) {
	var all []packaging.InstalledPackage
	for _, place := range a.places {
		e, ok := place.packages[wanted.Name]
		if !ok || wanted.Version != "" && e.Version != wanted.Version {
			continue
		}
		for _, other := range place.packages {
			if other.Source == e.Source && other.Version == e.Version {
				all = append(all, packaging.InstalledPackage{Name: other.Name, Version: other.Version, Architecture: other.Architecture})
			}
		}
		break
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
		found, err := a.find(ctx, w)
		if err != nil {
			return nil, err
		}
		file, _, err := a.download(ctx, found)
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
func (p Pacman) plan(ctx context.Context, archives *pacmanArchives, published []string, dir string) (PacmanPlan, error) {
	plan := PacmanPlan{Published: published}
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
		if dir, err = p.fetchPackaging(ctx, archives, build); err != nil {
			return fail(err)
		}
	}
	if err := archives.addSnapshots(ctx, p.Archives, build.Date); err != nil {
		return fail(err)
	}
	if plan.Environment, err = archives.environment(ctx, architectureOf(build.Installed), build.Installed); err != nil {
		return fail(err)
	}
	plan.Architecture = plan.Environment.Architecture
	if err := p.recipe(ctx, archives, &plan, build, dir); err != nil {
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

// recipe writes plan.Recipe and plan.Files.
func (p Pacman) recipe(ctx context.Context, archives *pacmanArchives, plan *PacmanPlan, build packaging.BuildInfo, dir string) error {
	info, err := readSrcInfo(dir, plan.Environment.Architecture)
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
		if err := archives.source(ctx, plan, s, dir); err != nil {
			return err
		}
	}
	if err := p.config(ctx, archives, plan, build); err != nil {
		return err
	}
	list, err := plan.Environment.Encode()
	if err != nil {
		return err
	}
	file := filepath.Join(p.Cache, "environments", attest.SHA256(list).String()+".json")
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
func (a *pacmanArchives) source(ctx context.Context, plan *PacmanPlan, s pacmanSource, dir string) error {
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
		if file, err = a.store(ctx, s.url, filepath.Join("sources", plan.Source+"-"+plan.Version), s.name); err == nil {
			found, err = s.check(filepath.Dir(file))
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

package pacman

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Plan implements [archive.Catalog]. It returns one plan for all packages of a PKGBUILD,
// and ignores t.Build.
func (a *Catalog) Plan(ctx context.Context, t archive.Target) ([]archive.Plan, error) {
	var plan archive.Plan
	var err error
	if t.Directory != "" {
		plan, err = a.planBuilt(ctx, t.Directory)
	} else {
		plan, err = a.planPublished(ctx, packaging.InstalledPackage{Name: t.Name, Version: t.Version, Architecture: t.Architecture}, t.Unattended)
	}
	if errors.Is(err, archive.ErrUnbuildable) && t.Unattended { // no later run needs the downloads
		return nil, errors.Join(err, os.RemoveAll(a.newPlanner(t.Name, t.Version).scratch))
	}
	if err != nil {
		return nil, err
	}
	return []archive.Plan{plan}, nil
}

// planPublished plans to rebuild a published package. wanted.Name may also be the name of
// its PKGBUILD. If unattended is true, a build that seems to need the network is an error
// instead of a warning.
func (a *Catalog) planPublished(ctx context.Context, wanted packaging.InstalledPackage, unattended bool) (archive.Plan, error) {
	if wanted.Name == "" || strings.Contains(wanted.String(), "/") {
		return archive.Plan{}, fmt.Errorf("%q is not the name of a package", wanted)
	}
	p := a.newPlanner(wanted.Name, wanted.Version)
	p.unattended = unattended
	published, err := p.downloadPublished(ctx, wanted)
	if err != nil {
		return archive.Plan{}, err
	}
	build, err := buildOf(published)
	if err != nil {
		return archive.Plan{}, err
	}
	dir := a.config.Packaging
	// The setting Packaging is a local directory with the PKGBUILD, or else its URL.
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		if dir, err = p.fetchPackaging(ctx, build); err != nil {
			return archive.Plan{}, fmt.Errorf("%s %s: %w", build.Base, build.Version, err)
		}
	}
	if err := p.addSnapshots(ctx, architectureOf(build.Installed), build.Installed, build.Date); err != nil {
		return archive.Plan{}, fmt.Errorf("%s %s: %w", build.Base, build.Version, err)
	}
	if published, err = p.withUnlisted(ctx, published, build, dir); err != nil {
		return archive.Plan{}, fmt.Errorf("%s %s: %w", build.Base, build.Version, err)
	}
	plan, err := p.plan(ctx, published, dir)
	// The plan skips the tests. If the original build ran them, set Try, so that a second
	// build with the tests can follow; see Next.
	if err == nil && hasTests(dir) && !slices.Contains(build.BuildEnv, "!check") {
		plan.Try = archive.Try{Build: archive.Build{Packages: archive.OfPKGBUILD}, Name: wanted.Name, Version: plan.Version}
	}
	return plan, err
}

// checkFunction finds the tests of a PKGBUILD, which its .SRCINFO does not mention.
var checkFunction = regexp.MustCompile(`(?m)^\s*(?:function\s+check\b|check\s*\(\s*\))`)

func hasTests(dir string) bool {
	script, err := readSmall(dir, pkgbuildName, maxPackaging)
	return err == nil && checkFunction.Match(script)
}

// Next implements [archive.Catalog]. A try is one way to build a package. The first try
// skips the tests, but some tests change files that are packaged. So there is one more try,
// which runs them. Nothing else is guessed, because a package's .BUILDINFO records its
// build environment and settings.
func (a *Catalog) Next(ctx context.Context, last archive.Try) (*archive.Plan, error) {
	if last.Packages != archive.OfPKGBUILD || last.Way != archive.Usual {
		return nil, archive.ErrLastTry
	}
	plan, err := a.planPublished(ctx, packaging.InstalledPackage{Name: last.Name, Version: last.Version}, false)
	if err != nil {
		return nil, err
	}
	plan.Recipe.Parameters["check"] = "yes"
	plan.Try = last
	plan.Try.Way = archive.WithTests
	return &plan, nil
}

// planBuilt plans to rebuild the packages that makepkg made in a directory with a PKGBUILD.
func (a *Catalog) planBuilt(ctx context.Context, dir string) (archive.Plan, error) {
	info, err := readSrcInfo(dir, "")
	if err != nil {
		return archive.Plan{}, err
	}
	built, err := builtIn(dir, info)
	if err != nil {
		return archive.Plan{}, err
	}
	build, err := buildOf(built)
	if err != nil {
		return archive.Plan{}, err
	}
	p := a.newPlanner(info.base, info.version)
	if err := p.addSnapshots(ctx, architectureOf(build.Installed), build.Installed, build.Date); err != nil {
		return archive.Plan{}, err
	}
	plan, err := p.plan(ctx, built, dir)
	plan.Private = true
	return plan, err
}

// planner makes one plan. It works on a copy of the catalog, because it adds snapshots to
// it.
type planner struct {
	*Catalog

	// scratch is the directory for the plan's generated files and some of its downloads,
	// such as the packages to rebuild. Others go to the shared cache.
	scratch    string
	unattended bool // fail instead of warning if the build seems to need the network
}

// plansDir returns the directory that holds the scratch directory of each plan.
func (a *Catalog) plansDir() string { return filepath.Join(a.config.Cache, "plans") }

func (a *Catalog) newPlanner(name, version string) *planner {
	return &planner{Catalog: a.clone(), scratch: filepath.Join(a.plansDir(), url.PathEscape(name+"@"+version))}
}

// builtIn returns the paths of the .pkg.tar.zst packages in dir that have the PKGBUILD name
// and version of info. It fails if there are none.
func builtIn(dir string, info srcInfo) ([]string, error) {
	all, err := filepath.Glob(filepath.Join(dir, "*"+endings[0]))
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
		return nil, fmt.Errorf("no package of %s %s is in %s; build it there with makepkg first, which records the build environment in the package", info.base, info.version, dir)
	}
	return built, nil
}

// downloadPublished downloads the listed packages of the PKGBUILD that wanted identifies,
// and returns their paths. For a version that no database lists, it downloads a single
// package, whose .BUILDINFO describes the whole build.
func (p *planner) downloadPublished(ctx context.Context, wanted packaging.InstalledPackage) ([]string, error) {
	listed := p.listed(wanted.Name, wanted.Version)
	var files []string
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		file, err := p.downloadTarget(ctx, packaging.InstalledPackage{Name: name, Version: listed[name].Version, Architecture: listed[name].Architecture})
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	if files != nil {
		return files, nil
	}
	if wanted.Version == "" {
		return nil, p.notListed(wanted.Name)
	}
	file, err := p.downloadTarget(ctx, wanted)
	// If no package has this name, it may be the name of a PKGBUILD. Then try the packages
	// that this PKGBUILD makes today.
	for _, name := range slices.Sorted(maps.Keys(p.listed(wanted.Name, ""))) {
		// Try name only while nothing was found, and only if wanted.Name is its PKGBUILD.
		// The package called wanted.Name was tried above.
		if source, _ := p.Find(name, ""); errors.Is(err, errNoPackage) && source.Name == wanted.Name && name != wanted.Name {
			file, err = p.downloadTarget(ctx, packaging.InstalledPackage{Name: name, Version: wanted.Version})
		}
	}
	if errors.Is(err, errNoPackage) {
		err = fmt.Errorf("package %s %s: %w", wanted.Name, wanted.Version, p.noPackage())
	}
	return []string{file}, err
}

// notListed returns the error for a name of which no database has a usable entry.
func (p *planner) notListed(name string) error {
	for _, place := range p.places {
		if reason := place.irregular[name]; reason != "" {
			return fmt.Errorf("%w: archive %s lists package %s, but its %s, so no decision can cover it; ask its packager to change that",
				archive.ErrUnbuildable, place.archive.Name, name, reason)
		}
	}
	return fmt.Errorf("no archive of the suite lists package %s; if it was removed, also specify its version", name)
}

// withUnlisted downloads the packages of the PKGBUILD in dir that files lacks, and adds
// their paths to files. No database lists them any more, but the request must claim them
// (list their digests as expected). Otherwise they would be signed without being compared
// with the published files.
//
// Some packages are never published, so a missing package only causes a warning, unless a
// database lists another version of it.
func (p *planner) withUnlisted(ctx context.Context, files []string, build packaging.BuildInfo, dir string) ([]string, error) {
	// The architecture selects only sources, which are not needed here.
	info, err := readSrcInfo(dir, "")
	if err != nil || info.base != build.Base || info.version != build.Version { // fillRecipe reports a mismatch
		return files, err
	}
	for _, name := range info.packages {
		isFileOfPackage := func(file string) bool {
			f, _ := packaging.ParseFileName(filepath.Base(file))
			return f.Name == name
		}
		if slices.ContainsFunc(files, isFileOfPackage) {
			continue
		}
		if err := attest.CheckArtifactName(name); err != nil {
			return nil, fmt.Errorf("%s: pkgname: %w", srcInfoName, err)
		}
		file, err := p.downloadTarget(ctx, packaging.InstalledPackage{Name: name, Version: build.Version})
		listsOtherVersion := func(place place) bool { return place.packages[name].Source == build.Base }
		switch {
		case errors.Is(err, errNoPackage) && slices.ContainsFunc(p.places, listsOtherVersion):
			return nil, fmt.Errorf("%w: package %s: %w", archive.ErrReplaced, name, p.noPackage())
		case errors.Is(err, errNoPackage):
			p.config.Warnf("no archive of the suite has package %s %s; it is compared only among the rebuilders", name, build.Version)
		case err != nil:
			return nil, err
		default:
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return files, nil
}

// downloadTarget downloads a package that is to be rebuilt, and returns its path.
func (p *planner) downloadTarget(ctx context.Context, wanted packaging.InstalledPackage) (string, error) {
	found, err := p.find(ctx, wanted)
	if err != nil {
		return "", err
	}
	if !strings.HasSuffix(found.Path, endings[0]) {
		return "", fmt.Errorf("%s cannot be rebuilt: only packages that end in %s are supported", path.Base(found.Path), endings[0])
	}
	return p.download(ctx, found, filepath.Join(p.scratch, "packages"))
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

// plan plans to rebuild the package files in published, which one run of makepkg made. dir
// contains their PKGBUILD.
func (p *planner) plan(ctx context.Context, published []string, dir string) (archive.Plan, error) {
	plan := archive.Plan{Scratch: p.scratch}
	for _, filePath := range published {
		file, err := archive.Describe(filePath)
		if err != nil {
			return plan, err
		}
		plan.Published = append(plan.Published, archive.Published{File: file, Name: filepath.Base(filePath), Path: filePath})
	}
	build, err := buildOf(published)
	if err != nil {
		return plan, err
	}
	plan.Source = build.Base
	plan.Version = build.Version
	fail := func(err error) (archive.Plan, error) {
		return archive.Plan{}, fmt.Errorf("%s %s: %w", plan.Source, plan.Version, err)
	}
	if len(build.Installed) == 0 {
		return fail(errors.New("its .BUILDINFO lists no installed packages; build it on a system whose packages pacman manages"))
	}
	plan.Architecture = architectureOf(build.Installed)
	if err := p.fillRecipe(ctx, &plan, build, dir); err != nil {
		return fail(err)
	}
	return plan, nil
}

// buildOf returns the common .BUILDINFO of the package files, without name and
// architecture. It fails unless they were built together.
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
		build.Name = ""
		build.Architecture = "" // the packages differ in these
		if i == 0 {
			first = build
		}
		if !reflect.DeepEqual(build, first) {
			return first, fmt.Errorf("%s and %s were not built together: their .BUILDINFO differs in more than the name", packages[0], file)
		}
	}
	return first, nil
}

// architectureOf infers the build machine's architecture from its installed packages. The
// built package cannot tell, because it may be for "any".
func architectureOf(installed []packaging.InstalledPackage) string {
	for _, p := range installed {
		if p.Architecture != "any" {
			return p.Architecture
		}
	}
	return "any"
}

// fillRecipe sets plan.Recipe, plan.List and plan.Files, after checking that dir has the
// PKGBUILD that build used.
func (p *planner) fillRecipe(ctx context.Context, plan *archive.Plan, build packaging.BuildInfo, dir string) error {
	info, err := readSrcInfo(dir, plan.Architecture)
	if err != nil {
		return err
	}
	if info.base != build.Base || info.version != build.Version {
		return fmt.Errorf("%s in %s describes %s %s; regenerate it with makepkg --printsrcinfo > %[1]s", srcInfoName, dir, info.base, info.version)
	}
	script, err := source{name: pkgbuildName}.verifyIn(dir)
	if err != nil {
		return err
	}
	if script.SHA256 != build.PKGBUILD {
		return fmt.Errorf("the PKGBUILD in %s is not the one that the package was built from: its SHA-256 is %v, expected %v", dir, script.SHA256, build.PKGBUILD)
	}
	if err := p.checkBuildable(dir); err != nil {
		return err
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
	addLocal(plan, script, filepath.Join(dir, pkgbuildName))
	for _, s := range info.sources {
		// pinRepositories handles Git sources that have no bundle in dir.
		if s.needsPin(dir) {
			continue
		}
		if err := p.addSource(ctx, plan, s, dir); err != nil {
			return err
		}
	}
	defer os.RemoveAll(p.clonesDir()) //nolint:errcheck // what stays is pruned with the cache
	repositories, err := p.pinRepositories(ctx, plan, info.sources, dir)
	if err != nil {
		return err
	}
	if err := p.addLocks(ctx, plan, build.Installed, info.sources, repositories, dir); err != nil {
		return err
	}
	if err := p.addConfig(ctx, plan, build); err != nil {
		return err
	}
	// The environment comes last, because it takes a request for each package.
	if plan.List, err = p.environment(ctx, plan.Architecture, build.Installed); err != nil {
		return err
	}
	list, err := plan.List.Encode()
	if err != nil {
		return err
	}
	if err := p.addData(plan, buildenv.SourceName, list); err != nil {
		return err
	}
	archive.SortSources(plan.Recipe.Sources)
	return plan.Recipe.Check()
}

// addLocal adds the source s to p, with file as the content that rebuilders get from the
// coordinators.
func addLocal(p *archive.Plan, s attest.Source, file string) {
	p.Recipe.Sources = append(p.Recipe.Sources, s)
	p.Files = append(p.Files, archive.File{File: buildenv.File{SHA256: s.SHA256, Size: s.Size}, Path: file})
}

// addData stores data in the scratch directory and adds it to plan as a source called name.
func (p *planner) addData(plan *archive.Plan, name string, data []byte) error {
	file, err := archive.StoreData(p.scratch, data)
	addLocal(plan, attest.Source{Name: name, SHA256: file.SHA256, Size: file.Size}, file.Path)
	return err
}

// addSource verifies the PKGBUILD's source s and adds it to plan. It downloads s unless the
// file is in dir, where makepkg also leaves its downloads.
//
// Rebuilders download a source with a plain web URL themselves. Any other source must be in
// dir, and is uploaded to the coordinators. A file that addSource downloads is never
// uploaded, because the .SRCINFO is not signed, and its URLs could name the publisher's key
// file, or a server that only the publisher can reach.
func (p *planner) addSource(ctx context.Context, plan *archive.Plan, s source, dir string) error {
	found, err := s.verifyIn(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	downloadable := !s.git && attest.CheckURL(s.url) == nil && !strings.HasPrefix(s.url, "file:")
	switch {
	// The source has a URL that rebuilders cannot download from, such as ftp or file.
	case missing && !downloadable && s.url != "":
		return fmt.Errorf("%w: source %s has no plain https or http URL: put the file into %s", archive.ErrUnbuildable, s.name, dir)
	// The source has no URL, so the file should have come with the PKGBUILD.
	case missing && !downloadable:
		return fmt.Errorf("source %s has no plain https or http URL: put the file into %s", s.name, dir)
	case missing:
		err = p.save(ctx, []string{s.url}, p.downloadsDir(plan), EscapeName(s.name), func(f *os.File) (err error) {
			found, err = s.verify(f)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("source %s: %w", s.name, err)
	}
	if found.Name != s.name {
		// This parameter tells rebuilders to reverse [EscapeName].
		plan.Recipe.Parameters["escaped"] = "yes"
	}
	if downloadable {
		found.URLs = []string{s.url}
		plan.Recipe.Sources = append(plan.Recipe.Sources, found)
		return nil
	}
	addLocal(plan, found, filepath.Join(dir, s.name))
	// A PKGBUILD may run such a file, or copy it with its mode.
	if info, err := os.Stat(filepath.Join(dir, s.name)); err == nil && info.Mode()&0o100 != 0 {
		plan.Recipe.Parameters["executable"] = strings.TrimSpace(plan.Recipe.Parameters["executable"] + " " + found.Name)
	}
	return nil
}

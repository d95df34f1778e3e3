package main

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/words"
)

// archiveOptions say how the archives are read that the suite may build with.
type archiveOptions struct {
	keyring, cache string
	without        bool   // no build environment
	packaging      string // where the PKGBUILD of a published package is
}

func (o *archiveOptions) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.keyring, "archive-keyring", "", "file with the certificates of the package archives (default those that apt uses here)")
	cmd.Flags().StringVar(&o.cache, "cache", "", "directory for downloaded lists of packages (default reprosign in the user's cache directory)")
	cmd.Flags().StringVar(&o.packaging, "packaging", "", "for pkg:alpm/…: directory with the package's PKGBUILD, or URL of a .tar.gz with it, in which {base} and {tag} stand for name and version")
}

// isPublished tells what the archives are asked about: a package URL, a .buildinfo, or a
// directory with a PKGBUILD.
func isPublished(source string) bool {
	return isPackageURL(source) || isForPacman(source) || strings.EqualFold(filepath.Ext(source), ".buildinfo")
}

// openArchives reads the archives that a suite may build with. It returns nil if there are none.
func (a *app) openArchives(ctx context.Context, conn *bus.Conn, o archiveOptions, r attest.Request, shown *progress) (*archive.Apt, error) {
	archives, err := a.archivesOf(ctx, conn, r.Suite)
	if err != nil || archives == nil {
		return nil, err
	}
	return a.openApt(ctx, archives, o, r.Architecture, shown)
}

// openApt reads those of the archives that are for apt.
func (a *app) openApt(ctx context.Context, archives []policy.Archive, o archiveOptions, architecture string, shown *progress) (*archive.Apt, error) {
	cache, err := a.cacheDirectory(o)
	if err != nil {
		return nil, err
	}
	apt, err := archive.OpenApt(ctx, archive.Config{
		Archives: archives, Architecture: packaging.Architecture(architecture), Cache: cache, Keyring: o.keyring,
		Progress: func(url string, done, size int64) {
			shown.show(fmt.Sprintf("downloading %s: %d of %d MB", path.Base(url), done>>20, size>>20))
		},
	})
	shown.clear()
	if err != nil {
		return nil, err
	}
	for _, list := range apt.Unread {
		a.warn("no mirror has the list %s; packages for Debian's installer are not compared with the published ones", list)
	}
	return apt, nil
}

// archivesOf returns the archives that the newest policy names for a suite.
func (a *app) archivesOf(ctx context.Context, conn *bus.Conn, suite string) ([]policy.Archive, error) {
	newest, err := a.newestPolicy(ctx, conn)
	if err != nil {
		return nil, err
	}
	rules, err := newest.Suite(suite)
	if err != nil {
		return nil, err
	}
	return newest.SuiteArchives(rules), nil
}

func (a *app) cacheDirectory(o archiveOptions) (string, error) {
	if o.cache != "" {
		return o.cache, nil
	}
	base := a.variable("XDG_CACHE_HOME")
	if home := a.variable("HOME"); base == "" && home != "" {
		base = filepath.Join(home, ".cache")
	}
	if !filepath.IsAbs(base) {
		return "", failure.Usagef("no home directory to keep lists of packages in; give --cache DIRECTORY")
	}
	return filepath.Join(base, "reprosign"), nil
}

// published finds out how to build a published Debian package again. That can be two releases. It
// also returns the archives that it has read.
func (a *app) published(ctx context.Context, conn *bus.Conn, key attest.SigningKey, s *submission) ([]wantedRelease, *archive.Apt, error) {
	plan, err := planOf(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	shown := a.newProgress(0)
	defer shown.clear()
	apt, err := a.openArchives(ctx, conn, s.archives, s.request, shown)
	if err != nil {
		return nil, nil, err
	}
	if apt == nil {
		return nil, nil, failure.Advise(fmt.Errorf("suite %s has no package archives in the policy, so that nothing is known about %s", s.request.Suite, s.recipe),
			"the admins list archives in the policy; without them, submit a .dsc")
	}
	plans, err := plan(apt)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", s.recipe, err)
	}
	all, err := wantedOf(ctx, key, apt, s.request, plans)
	if err != nil {
		return nil, nil, err
	}
	shown.clear()
	for _, p := range plans {
		a.hint("%s %s, build %s: installs %s, must give %s", p.Source, p.Version, p.Recipe.Parameters["build"],
			words.Count(len(p.List.Packages), "package"), words.Count(len(p.Published), "published file"))
	}
	return all, apt, nil
}

// wantedOf returns the requests for planned builds, each with a claim on what was published.
// What a request says besides the source is taken from like.
func wantedOf(ctx context.Context, key attest.SigningKey, apt *archive.Apt, like attest.Request, plans []archive.Plan) ([]wantedRelease, error) {
	var all []wantedRelease
	for _, p := range plans {
		w := wantedRelease{request: like, files: sentFiles(p.Files), try: p.Try}
		w.request.Source, w.request.Version, w.request.Recipe = p.Source, p.Version, p.Recipe
		if len(p.Published) > 0 {
			w.request.ClaimPublic = true
			if err := w.claimPublished(ctx, key, apt, p.Published); err != nil {
				return nil, err
			}
		}
		all = append(all, w)
	}
	return all, nil
}

// planOf says what to ask the archives, and completes the submission with what its source
// says of itself.
func planOf(ctx context.Context, s *submission) (func(*archive.Apt) ([]archive.Plan, error), error) {
	r := &s.request
	switch {
	case r.Source+r.Version != "":
		return nil, failure.Usagef("--source and --version are for recipes; %s says it itself", s.recipe)
	case len(s.claim) > 0 || s.claimSet != "":
		return nil, failure.Usagef("--claim is for files of your own build; for %s the published files are claimed", s.recipe)
	case s.debian.base != "" || s.archives.without:
		return nil, failure.Usagef("--url-base and --no-environment are for a .dsc; %s is looked for in the archives", s.recipe)
	}
	if !isPackageURL(s.recipe) {
		data, err := config.ReadFile(s.recipe, archive.MaxBuildInfo)
		if err != nil {
			return nil, err
		}
		info, err := archive.ReadBuildInfo(data)
		if err != nil {
			return nil, failure.New(failure.Usage, fmt.Errorf("%s: %w", s.recipe, err))
		}
		if s.debian.build != "" {
			return nil, failure.Usagef("--build is for a .dsc or a package URL; %s says it itself", s.recipe)
		}
		fill(&r.Architecture, info.Architecture)
		return func(apt *archive.Apt) ([]archive.Plan, error) {
			p, err := apt.Rebuild(ctx, info, s.debian.options)
			if err != nil {
				return nil, err
			}
			return []archive.Plan{*p}, nil
		}, nil
	}
	p, err := parsePackageURL(s.recipe)
	if err != nil {
		return nil, err
	}
	if p.kind != typeDeb {
		return nil, failure.Usagef("%s: packages of type %q cannot be built again, only those of type deb and alpm", s.recipe, p.kind)
	}
	build := archive.Build{Packages: archive.Packages(s.debian.build), Options: s.debian.options}
	switch p.architecture {
	case "", "source":
	case packaging.Independent:
		build.Packages = archive.Independent
	default:
		if fill(&r.Architecture, p.architecture); packaging.Architecture(r.Architecture) != p.architecture {
			return nil, failure.Usagef("--arch is %s, but %s names a package for %s", r.Architecture, s.recipe, p.architecture)
		}
		build.Packages = archive.Dependent
	}
	fill(&r.Architecture, packaging.Architecture(runtime.GOARCH))
	return func(apt *archive.Apt) ([]archive.Plan, error) { return apt.Published(ctx, p.name, p.version, build) }, nil
}

// claimPublished claims what an archive has published: the files are hashed as rebuilders
// hash them, which takes more than the archive's index says.
func (w *wantedRelease) claimPublished(ctx context.Context, key attest.SigningKey, apt *archive.Apt, published []archive.Published) error {
	dir, err := os.MkdirTemp("", "reprosign-published-")
	if err != nil {
		return fmt.Errorf("making a directory for the published files: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	s := submission{}
	for _, p := range published {
		file, err := apt.Download(ctx, p, dir)
		if err != nil {
			return err
		}
		s.claim = append(s.claim, file)
	}
	w.claim, err = s.makeClaim(key, w.request)
	return err
}

// addEnvironment pins the packages that a .dsc is built with, if the policy names archives for
// the suite. Its files then travel with the request.
func (a *app) addEnvironment(ctx context.Context, conn *bus.Conn, s submission, w *wantedRelease) error {
	shown := a.newProgress(0)
	defer shown.clear()
	apt, err := a.openArchives(ctx, conn, s.archives, w.request, shown)
	if err != nil || apt == nil {
		return err
	}
	dsc, err := config.ReadFile(s.recipe, packaging.MaxDSC)
	if err != nil {
		return err
	}
	e, err := apt.Environment(dsc, archive.Packages(s.debian.build))
	if err != nil {
		return failure.Advise(fmt.Errorf("%s: %w", s.recipe, err), "--no-environment builds with what the rebuilders have installed")
	}
	r := &w.request.Recipe
	w.files = append(localSources(r), sentFiles(e.Files)...)
	r.Sources = append(r.Sources, e.Source())
	sortSources(r.Sources)
	return nil
}

// sentFiles are files of a build environment as the coordinators get them.
func sentFiles(files []archive.File) []publisher.File {
	out := make([]publisher.File, len(files))
	for i, f := range files {
		out[i] = publisher.File{RepositoryFile: bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size}, Path: f.Path}
	}
	return out
}

package apt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

var errNoService = errors.New("the policy names no service for .buildinfo files")

const addServices = "the admins can add Debian's with reprosign policy edit --snapshots debian"

// buildInfoQuery identifies the build whose .buildinfo is wanted. Such a file records the
// packages that were installed during a published build. It comes from a web service that
// the policy names, and is not authenticated, so it is compared with the signed indexes.
type buildInfoQuery struct {
	source, version string // the version includes the suffix of a binary-only rebuild
	kind            archive.Packages
	published       []*binary // packages that the file must describe; nil if they were replaced
}

// planRecorded plans to repeat the build of published in the environment that its
// .buildinfo records. try says which kind of packages to build, and how.
func (a *Catalog) planRecorded(ctx context.Context, s *source, published []*binary, try archive.Try) (*archive.Plan, error) {
	info, err := a.findBuildInfo(ctx, s.list.index.archive.Buildinfo, buildInfoQuery{s.name, newestBuild(published), try.Packages, published})
	if errors.Is(err, errNoService) && s.list.index.isDebians() {
		return nil, fmt.Errorf("%w: %s", err, addServices)
	}
	if err != nil {
		return nil, err
	}
	return a.planFromBuildInfo(ctx, info, s, try)
}

// planReplaced plans to repeat the builds of a version that the archives no longer have. It
// skips each kind of build for which no service has a .buildinfo, so the result may be
// empty.
func (a *Catalog) planReplaced(ctx context.Context, name, version string, b archive.Build) ([]archive.Plan, error) {
	// If name is only known as a binary package, use the name of its source.
	if sources := a.sourcesOf(name); a.sourcesNamed(name) == nil && sources != nil {
		name = newestOf(sources).name
	}
	var plans []archive.Plan
	for _, kind := range kindsOf(b) {
		info, err := a.findBuildInfoAnywhere(ctx, buildInfoQuery{source: name, version: version, kind: kind})
		if errors.Is(err, fetch.ErrNotFound) { // few sources have both kinds
			continue
		}
		if err != nil {
			return nil, err
		}
		try := archive.Try{Build: b, Name: name, Version: version}
		try.Packages = kind
		p, err := a.planFromBuildInfo(ctx, info, nil, try)
		if err != nil {
			return nil, err
		}
		plans = append(plans, *p)
	}
	return plans, nil
}

// planFromBuildInfo plans try with info, a .buildinfo from a service. s is the source, or
// nil if it must be searched for.
//
// It adds the option nocheck, which skips the tests, unless try.Options is set, try.Way is
// [archive.Recorded], or the recorded options have it already. The way in the plan's Try is
// [archive.RecordedWithoutTests] if nocheck was added, and [archive.Recorded] otherwise.
func (a *Catalog) planFromBuildInfo(ctx context.Context, info *BuildInfo, s *source, try archive.Try) (*archive.Plan, error) {
	options := cmp.Or(try.Options, info.options)
	if try.Way != archive.Recorded && try.Options == "" && !slices.Contains(strings.Fields(options), "nocheck") {
		try.Way = archive.RecordedWithoutTests
		options = strings.TrimSpace(options + " nocheck")
	} else {
		try.Way = archive.Recorded
	}
	p, err := a.planRebuild(ctx, info, s, options)
	if err != nil {
		return nil, err
	}
	if len(p.Published) == 0 { // then no signed index vouches for the .buildinfo
		return nil, fmt.Errorf("the files of its .buildinfo were never published in %s", a)
	}
	p.Try = try
	return p, nil
}

// findBuildInfoAnywhere queries the .buildinfo service of each archive and returns the
// first match. If all fail, [ErrUnavailable] takes precedence over other errors.
func (a *Catalog) findBuildInfoAnywhere(ctx context.Context, r buildInfoQuery) (*BuildInfo, error) {
	var asked []string
	lastErr := errNoService
	for _, x := range a.current {
		service := x.archive.Buildinfo
		if service == "" || slices.Contains(asked, service) {
			continue
		}
		asked = append(asked, service)
		info, err := a.findBuildInfo(ctx, service, r)
		if err == nil {
			return info, nil
		}
		if !errors.Is(lastErr, ErrUnavailable) {
			lastErr = err
		}
	}
	return nil, lastErr
}

func (a *Catalog) hasBuildInfoService() bool {
	return slices.ContainsFunc(a.config.Archives, func(x policy.Archive) bool { return x.Buildinfo != "" })
}

// findBuildInfo downloads the .buildinfo that matches r from service, and caches it. The
// error wraps [fetch.ErrNotFound] if the service has no file at any of r's paths.
func (a *Catalog) findBuildInfo(ctx context.Context, service string, r buildInfoQuery) (*BuildInfo, error) {
	if service == "" {
		return nil, errNoService
	}
	if !packageName.MatchString(r.source) || strings.Contains(r.version, "/") {
		return nil, fmt.Errorf("%.80q cannot name a .buildinfo", r.source+" "+r.version)
	}
	files := r.paths(a.config.Architecture)
	reason := fmt.Errorf("%s was %w at %s", path.Base(files[0]), fetch.ErrNotFound, fetch.Redacted(service))
	for _, file := range files {
		// Later uploads with the same name get a numeric suffix, for example a build that
		// replaced the maintainer's.
		for _, suffix := range []string{"", ".0", ".1", ".2"} {
			data, err := a.download(ctx, service, file+suffix, MaxBuildInfo)
			// Use the cache only if the service is unavailable. The cached response is not
			// authenticated, so it must not hide a corrected file.
			if earlier := a.cached(service, file+suffix); earlier != nil && errors.Is(err, ErrUnavailable) {
				data = earlier
				err = nil
			}
			// At the first missing suffix, go on to the next path.
			if errors.Is(err, fetch.ErrNotFound) {
				break
			}
			if err != nil {
				return nil, err
			}
			info, err := r.read(data)
			if err == nil {
				return info, a.store(service, file+suffix, data)
			}
			reason = fmt.Errorf("%s cannot be used: %w", path.Base(file+suffix), err)
		}
	}
	return nil, reason
}

// paths returns the possible paths of the .buildinfo below the service's URL, the most
// likely first. A file name contains the version without its epoch, and the words of the
// field Architecture joined by hyphens.
func (r buildInfoQuery) paths(architecture string) []string {
	both := []string{packaging.Independent, architecture}
	builds := map[archive.Packages][][]string{
		archive.Dependent:   {{architecture}, both},
		archive.Independent: {{packaging.Independent}, both},
		archive.Together:    {both},
	}
	// The service has hello in h/hello, and libfoo in libf/libfoo.
	poolDir := r.source[:1]
	if strings.HasPrefix(r.source, "lib") {
		poolDir = r.source[:min(len(r.source), len("libx"))]
	}
	version := r.version[strings.Index(r.version, ":")+1:]
	var paths []string
	// The field Architecture also has the word "source" if the source package was built
	// too. Try those names last.
	for _, source := range [][]string{nil, {"source"}} {
		for _, built := range builds[r.kind] {
			words := slices.Sorted(slices.Values(slices.Concat(built, source)))
			paths = append(paths, fmt.Sprintf("%s/%s/%[2]s_%s_%s.buildinfo", poolDir, r.source, version, strings.Join(words, "-")))
		}
	}
	return paths
}

// read parses the .buildinfo in data and restricts it to r.kind. It fails if the file
// describes another build or contradicts r.published.
func (r buildInfoQuery) read(data []byte) (*BuildInfo, error) {
	info, err := ReadBuildInfo(data)
	if err != nil {
		return nil, err
	}
	// A build of both kinds together also matches a query for one kind.
	if info.Source != r.source || info.built != r.version || info.Packages != r.kind && info.Packages != archive.Together {
		return nil, errors.New("it describes another build")
	}
	if err := info.checkRebuild(); err != nil {
		return nil, err
	}
	info.restrictTo(r.kind)
	if len(info.Files) == 0 {
		return nil, errors.New("it lists no such packages")
	}
	listed := 0
	for _, b := range r.published {
		switch f, ok := info.file(b); {
		case !ok && info.covers(b):
			return nil, fmt.Errorf("it does not list the published %s", path.Base(b.path))
		case !ok: // left from an earlier rebuild
		case f.SHA256 != b.sha256:
			return nil, fmt.Errorf("its %s is not the published one", f.Name)
		default:
			listed++
		}
	}
	if listed == 0 && r.published != nil {
		return nil, errors.New("it lists none of the published files")
	}
	return info, nil
}

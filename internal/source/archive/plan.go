package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// Plan is one build of a source package. A [Catalog] makes it, and the publisher turns it
// into a release request with [Plan.Request].
type Plan struct {
	Source, Version string
	Architecture    string // of the machines that build, as the distribution names it
	Recipe          attest.Recipe
	List            buildenv.List // the build environment
	// Files are the inputs that rebuilders cannot download from any URL. They are uploaded
	// with the request.
	Files []File
	// Published are the files that the build must reproduce. It is empty if the user
	// supplied a .buildinfo whose files are not in the archives.
	Published []Published
	// Try identifies this way to build, so that [Catalog.Next] can plan another if this one
	// does not reproduce the files. It is zero if the build has no alternatives.
	Try Try
	// Why tells the user which packages the build environment has and why, as in "the
	// newest packages, because …". It may be empty.
	Why string

	Client  fetch.Client // downloads the published files
	Private bool         // the files in Published were built on this machine
	Scratch string       // cache directory for this plan's own files; may be empty
}

// File is a file on this machine.
type File struct {
	buildenv.File

	Path string
}

// Published is a file that was built from a source.
type Published struct {
	buildenv.File

	Name string
	URLs []string // mirrors; none if the file is on this machine
	Path string   // on this machine
}

// String names the build for people.
func (p *Plan) String() string {
	if build := p.Recipe.Parameters["build"]; build != "" {
		return p.Source + " " + p.Version + ", build " + build
	}
	return p.Source + " " + p.Version
}

// Request returns the release request for the build. Fields that the plan does not
// determine are copied from template. It returns a usage error if the plan is for a
// specific architecture and template names another.
func (p *Plan) Request(template attest.Request) (attest.Request, error) {
	r := template
	built := packaging.Architecture(p.Architecture)
	r.Source = p.Source
	r.Version = p.Version
	r.Recipe = p.Recipe
	r.Architecture = cmp.Or(template.Architecture, built)
	if built != packaging.Independent && built != packaging.Architecture(r.Architecture) {
		return attest.Request{}, failure.Usagef("%s was built on %s, not on %s: pass --arch %[2]s", p, built, r.Architecture)
	}
	if len(p.Published) > 0 {
		// The publisher claims the digests of these files as the expected result. If the
		// files are public, a rebuilder could copy the digests instead of building.
		r.ClaimPublic = !p.Private
	}
	return r, nil
}

// Download downloads the published files that are not on this machine into dir, and returns
// the local paths of all published files.
func (p *Plan) Download(ctx context.Context, dir string) ([]string, error) {
	paths := make([]string, len(p.Published))
	for i, f := range p.Published {
		paths[i] = f.Path
		if f.Path != "" {
			continue
		}
		paths[i] = filepath.Join(dir, f.Name)
		err := attest.CheckArtifactName(f.Name)
		if err == nil {
			err = p.Client.Save(ctx, f.URLs, f.File, paths[i])
		}
		if err != nil {
			return nil, fmt.Errorf("downloading the published file %s: %w", f.Name, err)
		}
	}
	return paths, nil
}

// Discard removes p.Scratch from the cache. Call it once the release is requested;
// otherwise planning a whole archive fills up the cache.
func (p *Plan) Discard() error {
	return os.RemoveAll(p.Scratch) // does nothing for an empty path
}

// SortSources puts sources into the order that a recipe requires.
func SortSources(s []attest.Source) {
	slices.SortFunc(s, func(a, b attest.Source) int { return cmp.Compare(a.Name, b.Name) })
}

// Packages selects which packages of a source are built.
type Packages string

// Debian's builders build architecture-dependent and architecture-independent packages
// separately. Together builds both kinds at once.
const (
	Dependent   Packages = "any"
	Independent Packages = "all"
	Together    Packages = "binary"
)

// Build specifies how a source is built, if its format leaves a choice.
type Build struct {
	Packages Packages // empty: as the distribution's builders did, which may be two builds
	Options  string   // words of DEB_BUILD_OPTIONS; empty: Way decides whether the tests run
	Way      Way
}

// Way is a strategy for reproducing published packages: in the recorded environment, or in
// a guessed one.
type Way string

// The ways. If a build does not reproduce the files, the next way is tried: Recorded
// follows RecordedWithoutTests, and if the recorded environment is unknown, the order is
// Usual, WithoutUpdates and WithTests. The state files of the import command store these
// strings.
const (
	// RecordedWithoutTests installs what the .buildinfo lists. It skips the tests, which can take
	// many times as long as the build.
	RecordedWithoutTests Way = "in its recorded environment"
	// Recorded installs the same packages, but does not add the option that skips the
	// tests. No further try follows it.
	Recorded Way = "exactly as recorded"
	// Usual is the default, and skips the tests. For apt, it installs the newest packages,
	// but a [Target] with this way gets a recorded way instead where possible.
	Usual Way = ""
	// WithoutUpdates is like Usual, but installs nothing from the source's own archive if
	// the policy lists other archives to build with. Some security updates were built with
	// the base release alone.
	WithoutUpdates Way = "without other updates"
	// WithTests runs the tests. Some of them change files that are packed.
	WithTests Way = "with its tests"
)

// Try is one way to reproduce the published packages of a [Target]: its name and version,
// and how it is built. Each try is a separate release request.
type Try struct {
	Build

	Name, Version string
}

// ErrLastTry means that no other way to build is left.
var ErrLastTry = errors.New("no other way to build it is left")

// Part returns which packages of its source a try builds, for people. It is empty if the format
// always builds all of them.
func (t Try) Part() string {
	if t.Packages == OfPKGBUILD {
		return ""
	}
	return string(t.Packages)
}

// OfPKGBUILD is the [Packages] value of pacman's tries, which build all packages of a
// PKGBUILD.
const OfPKGBUILD Packages = "makepkg"

// ErrUnbuildable is wrapped by errors that explain why rebuilders cannot build a source. A
// retry does not help, although the source may well be reproducible.
var ErrUnbuildable = errors.New("not supported")

// ErrReplaced means that the archives no longer have some of the published packages of a
// version.
var ErrReplaced = errors.New("this version was replaced, and its published files are required for the comparison")

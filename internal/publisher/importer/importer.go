// Package importer requests that published packages are rebuilt, and tries them in other ways
// after a conflict. [Run] does that for whole archives, and remembers in a file what it has
// requested. [Wait] does it for the releases of one package.
package importer

import (
	"cmp"
	"context"
	"io"
	"path"
	"runtime"
	"slices"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
)

// Options say what [Run] requests.
type Options struct {
	Suite        string
	Architecture string // as in the policy; the default is this machine's architecture
	BuildOptions string // DEB_BUILD_OPTIONS
	Archives     publisher.ArchiveOptions

	// From names archives of the policy, each as NAME or NAME:COMPONENT. Empty means all.
	From []string
	// URLs, if set, has the package URLs to request in place of From, one on each line.
	URLs io.Reader
	// First has patterns, as for [path.Match], for the sources that are requested first.
	First []string
	// Changed has the first run only remember what is published, and request nothing.
	Changed bool

	// MaxOpen is how many releases may be open at one time, including the releases of earlier runs.
	MaxOpen int
	// State is the file that records what was requested. The default is import-SUITE in the cache.
	State string

	// Report, if set, is called for each release as soon as it is requested.
	Report func(Requested)
}

// Requested is a release that a run has requested.
type Requested struct {
	Release attest.Digest `json:"release"`
	Source  string        `json:"source"`
	Version string        `json:"version"`
	Build   string        `json:"build,omitzero"` // any or all, for a Debian source
	Way     archive.Way   `json:"way,omitzero"`   // how it is built, unless in the usual way
	// Replaces is the release whose conflict this one follows as a further try.
	Replaces attest.Digest `json:"replaces,omitzero"`
}

// PassedOver is a source that a run has not requested, because rebuilders cannot build it.
type PassedOver struct {
	Source  string `json:"source"`
	Version string `json:"version"`
	Reason  string `json:"reason"`
}

// Check reports a usage error in the options. [Run] calls it too.
func (o Options) Check() error {
	if o.MaxOpen < 1 {
		return failure.Usagef("--open is %d, expected at least 1", o.MaxOpen)
	}
	for _, pattern := range o.First {
		if _, err := path.Match(pattern, ""); err != nil {
			return failure.Usagef("--first %s is not a valid pattern", pattern)
		}
	}
	return nil
}

// rank is lower for what is requested first.
func (o Options) rank(s source) int {
	for n, pattern := range o.First {
		if ok, _ := path.Match(pattern, s.Name); ok {
			return n
		}
	}
	return len(o.First)
}

// Result is what a run did. The numbers count sources.
type Result struct {
	Requested int
	Failed    int         // the next run retries them
	Releases  []Requested // further tries included
	// PassedOver are no failures, and the next run does not retry them.
	PassedOver []PassedOver

	// FirstRun says that nothing was requested because of [Options.Changed]. The sources that are
	// published were remembered in the file State.
	FirstRun   bool
	Remembered int
	State      string
}

// Tries returns how many of the releases are further tries.
func (r *Result) Tries() (n int) {
	for _, release := range r.Releases {
		if !release.Replaces.IsZero() {
			n++
		}
	}
	return n
}

// Run requests the sources that no earlier run has requested, and the next try of each earlier
// release that has ended in conflict. It waits while too many releases are open, but not for the
// last ones to end. A source that cannot be requested is a warning; it is an error only if
// nothing else was requested, and a malformed source only in one run.
// With an error there may be a result too. The client needs its policy.
func Run(ctx context.Context, c *publisher.Client, o Options) (*Result, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	defer c.Progress.Idle()
	template := attest.Request{Publisher: c.Name, Suite: o.Suite, Architecture: cmp.Or(o.Architecture, packaging.Architecture(runtime.GOARCH))}
	conf, err := c.ArchiveConfig(template, o.Archives)
	if err != nil {
		return nil, err
	}
	conf.Warn = deduplicate(conf.Warn)
	conf.Archives = archivesToOpen(conf.Archives, o.From)
	catalogs, err := formats.OpenAll(ctx, conf)
	if err != nil {
		return nil, err
	}
	defer catalogs.Close()
	var sources []source
	if o.URLs != nil {
		sources, err = sourcesOfURLs(catalogs, packaging.Architecture(template.Architecture), o.URLs)
	} else {
		sources, err = sourcesOfArchives(catalogs, conf.Archives, o.From)
	}
	if err != nil {
		return nil, err
	}
	state, err := o.statePath(packaging.Architecture(template.Architecture))
	if err != nil {
		return nil, err
	}
	sf, fresh, err := openStateFile(state)
	if err != nil {
		return nil, err
	}
	defer sf.Close()
	if fresh && (o.Changed || len(sources) == 0) {
		if err := sf.start(sources); err != nil {
			return nil, err
		}
		if o.Changed {
			return &Result{FirstRun: true, Remembered: len(sources), State: state}, nil
		}
	}
	sources = slices.DeleteFunc(sources, sf.has)
	slices.SortStableFunc(sources, func(x, y source) int { return o.rank(x) - o.rank(y) })
	s := &scheduler{
		driver: driver{client: c, catalogs: catalogs, template: template, until: "signed", report: o.Report},
		state:  sf, maxOpen: o.MaxOpen, buildOptions: o.BuildOptions,
	}
	return s.run(ctx, sources)
}

// deduplicate leaves out a warning that was given before: each line of a list may cause the same one.
func deduplicate(warn func(string)) func(string) {
	var given sync.Map
	return func(message string) {
		if _, again := given.LoadOrStore(message, true); !again {
			warn(message)
		}
	}
}

// Package importer requests rebuilds of packages that a distribution has published. If a
// release ends in conflict because the rebuild does not match, it may request a further
// try: a new request with other build settings. [Run] does this for whole archives, and
// records its requests in a state file. [Wait] does it for the releases of one package.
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
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
)

// Options configure [Run].
type Options struct {
	Suite        string
	Architecture string // as in the policy; the default is this machine's architecture
	BuildOptions string // DEB_BUILD_OPTIONS
	Archives     submit.ArchiveOptions

	// From names archives of the policy, each as NAME or NAME:COMPONENT. Empty means all.
	From []string
	// URLs, if set, has the package URLs to request in place of From, one on each line.
	URLs io.Reader
	// First has patterns, as for [path.Match], for the sources that are requested first.
	First []string
	// Changed makes the first run only record what is published, and request nothing. Later
	// runs then request what has changed.
	Changed bool

	// MaxOpen is how many releases may be open at one time, including the releases of
	// earlier runs. It does not limit urgent requests.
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
	Build   string        `json:"build,omitzero"` // "any" or "all": the architecture-specific or -independent packages of a Debian source
	Way     archive.Way   `json:"way,omitzero"`   // how it is built, unless in the usual way
	// Replaces is set for a further try. It is the release whose conflict caused the try.
	Replaces attest.Digest `json:"replaces,omitzero"`
}

// PassedOver is a source that a run has not requested, because rebuilders cannot build it.
type PassedOver struct {
	Source  string `json:"source"`
	Version string `json:"version"`
	Reason  string `json:"reason"`
}

// Check returns a usage error if the options are invalid. [Run] calls it too.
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

// rank returns the position of the first pattern in o.First that matches s, or
// len(o.First). Sources with a lower rank are requested first.
func (o Options) rank(s source) int {
	for n, pattern := range o.First {
		if ok, _ := path.Match(pattern, s.Name); ok {
			return n
		}
	}
	return len(o.First)
}

// Result summarizes a run.
type Result struct {
	// Requested and Failed are numbers of sources.
	Requested int
	Failed    int         // the next run retries them
	Releases  []Requested // further tries included
	// PassedOver lists the unbuildable sources. They do not count as failed, and the next
	// run does not retry them.
	PassedOver []PassedOver

	// FirstRun is true if nothing was requested because of [Options.Changed]. Remembered is
	// then the number of published sources that were recorded, and State is the path of the
	// state file.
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

// Run requests the sources that no earlier run has requested, and the further tries that
// the conflicts of earlier releases call for. Unless c.Urgent is set, it waits while
// o.MaxOpen releases are open. It does not wait for the last releases to end. c.Policy must
// be set.
//
// A problem that concerns only one source causes a warning. It causes an error too if the
// run has requested nothing, unless the state file already records that source as faulty.
// An unavailable coordinator, a denied request or a failure to write the state file ends
// the run. Run may return both a result and an error.
func Run(ctx context.Context, c *submit.Client, o Options) (*Result, error) {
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
	// On the first run with o.Changed, record what is already published. Also do so if
	// there are no sources yet, so that a later run with o.Changed treats every source as
	// new.
	if fresh && (o.Changed || len(sources) == 0) {
		if err := sf.start(sources); err != nil {
			return nil, err
		}
		if o.Changed {
			return &Result{FirstRun: true, Remembered: len(sources), State: state}, nil
		}
	}
	// Skip the sources whose builds the state file already records.
	sources = slices.DeleteFunc(sources, sf.has)
	slices.SortStableFunc(sources, func(x, y source) int { return o.rank(x) - o.rank(y) })
	s := &scheduler{
		driver: driver{client: c, catalogs: catalogs, template: template, until: bus.StateSigned, report: o.Report},
		state:  sf, maxOpen: o.MaxOpen, buildOptions: o.BuildOptions,
	}
	return s.run(ctx, sources)
}

// deduplicate returns a function that passes each distinct message to warn once. Every line
// of a list may cause the same warning.
func deduplicate(warn func(string)) func(string) {
	var given sync.Map
	return func(message string) {
		if _, again := given.LoadOrStore(message, true); !again {
			warn(message)
		}
	}
}

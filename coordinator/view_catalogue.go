package coordinator

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// catalogueBatch is the number of releases that one transaction adds to the catalog, the
// tables in which users look up files by package name or digest.
const catalogueBatch = 200

// Disclosed is a release whose embargo is over, so that the digests of its builds are
// public. It holds the names and digests of all files that were built.
type Disclosed struct {
	Release      attest.Digest
	Source       string
	Version      string
	Architecture string
	Decided      attest.Digest // digest of the agreed set of files, or zero if there is none
	// Claimed lists the files that the publisher has built itself.
	Claimed attest.Artifacts
	// Blind means that the publisher has not declared Claimed public. It then stays secret,
	// because another attempt may follow.
	Blind bool
	Built map[attest.Digest]attest.Artifacts // by set digest
}

// Result is the outcome of a release's builds for one of its files.
type Result string

// The results of a file.
const (
	ResultEqual   Result = "equal"   // enough operators built this file
	ResultDiffers Result = "differs" // the builds differ from each other, or from the publisher's file
	ResultUnknown Result = "unknown" // too few builds to tell
)

// The results that the dashboard's summary of a package, a [Standing], has in place of
// [ResultUnknown].
const (
	ResultFailed  Result = "failed"  // the release ended, and no build differed
	ResultWaiting Result = "waiting" // the release is open, or another attempt follows
)

// Package is a file of a release, with the package name under which users search for it.
type Package struct {
	File         string
	Kind         string // "deb" and others, see [packaging.FileName]; empty if the file is no package
	Name         string // of the package, or the file name if the file is not named like a package
	Version      string
	Architecture string
	Result       Result
	SHA256       attest.Digest // of the agreed file, else of the publisher's, else zero
}

// DifferingFile is a file that somebody built or published, and that is not the agreed one.
type DifferingFile struct {
	Set    attest.Digest // digest of the set of files that contains it; zero if it was published and nobody built it
	Name   string
	SHA256 attest.Digest
}

// updateRetention is how long each [Update] is kept for readers that have missed it.
const updateRetention = 30 * 24 * time.Hour

// catalogue adds the files of releases whose embargo has ended to the catalog, where they
// can be found by name and digest.
func (c *Coordinator) catalogue(ctx context.Context) error {
	for {
		n, err := c.store.Catalogue(ctx, catalogueBatch, Describe)
		if err != nil {
			return err
		}
		if n < catalogueBatch {
			return c.store.TidyLists(ctx, updateRetention)
		}
	}
}

// Describe returns the catalog entries for a release. The packages are the agreed files or,
// without a decision, all files that were built or publicly claimed. The differing files
// are the built files other than the agreed ones, and the publicly claimed files that
// nobody built.
//
// The result reveals nothing about a secret claim, except which of the built files differ
// from it.
func Describe(d Disclosed) ([]Package, []DifferingFile) {
	agreed := digestsOf(d.Built[d.Decided])
	var differing []DifferingFile
	// contents holds the distinct digests that were seen for each file name.
	contents := map[string]map[attest.Digest]bool{}
	addContent := func(a attest.Artifact) {
		if contents[a.Name] == nil {
			contents[a.Name] = map[attest.Digest]bool{}
		}
		contents[a.Name][a.SHA256] = true
	}

	// Collect the built files. Without a decision, agreed is empty and all of them
	// differ.
	for _, set := range slices.SortedFunc(maps.Keys(d.Built), func(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) }) {
		for _, a := range d.Built[set] {
			addContent(a)
			if agreed[a.Name] != a.SHA256 {
				differing = append(differing, DifferingFile{Set: set, Name: a.Name, SHA256: a.SHA256})
			}
		}
	}

	// Add the publisher's files. claimed holds their digests only if they are public.
	claimed := map[string]attest.Digest{}
	for _, a := range d.Claimed.Files() {
		if !d.Blind {
			claimed[a.Name] = a.SHA256
			if !contents[a.Name][a.SHA256] {
				differing = append(differing, DifferingFile{Name: a.Name, SHA256: a.SHA256})
			}
		}
		// A secret claim counts only for names that were built, so that it reveals no other
		// names.
		if !d.Blind || contents[a.Name] != nil {
			addContent(a)
		}
	}

	// Make one package of each file name, with the result of its builds.
	var packages []Package
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		p := Package{File: name, Name: artifactname.Short(name), Version: d.Version, Architecture: d.Architecture, Result: ResultUnknown, SHA256: claimed[name]}
		if named, ok := artifactname.Package(name, d.Version); ok {
			p.Kind = named.Kind
			p.Name = named.Name
			p.Version = named.Version
			if named.Architecture != "" {
				p.Architecture = named.Architecture
			}
		}
		switch {
		case !agreed[name].IsZero():
			p.Result, p.SHA256 = ResultEqual, agreed[name]
		case len(agreed) > 0:
			continue // the file is not in the agreed set
		case len(contents[name]) > 1:
			p.Result = ResultDiffers
		}
		packages = append(packages, p)
	}
	return packages, differing
}

func digestsOf(list attest.Artifacts) map[string]attest.Digest {
	m := make(map[string]attest.Digest, len(list))
	for _, a := range list {
		m[a.Name] = a.SHA256
	}
	return m
}

// Standing is the outcome that the dashboard shows for a package: that of the newest
// version of a source in one suite and architecture. A version can have several tries, one
// for each request to build it. Withdrawn releases do not count, nor do tries that another
// try has replaced.
type Standing struct {
	Listed // the release in Releases that determines Result

	Result   Result          // ResultEqual, ResultDiffers, ResultFailed or ResultWaiting
	Releases []attest.Digest // the releases that count; two if a Debian source is built in parts
	Insecure bool            // the policy of one of Releases is marked as insecure
}

const (
	// topicRank names the loop of [Coordinator.rank]. [TopicEvents] wakes it.
	topicRank Topic = "rank"
	// rankBatch is the number of changed releases that one transaction processes.
	rankBatch = 500
	// rankPause is the pause between two batches. It lets changes accumulate under load, so
	// that ranking does not slow down votes.
	rankPause = 100 * time.Millisecond
)

// rank brings the standings of packages up to date. Its loop is woken by each change,
// because pages show the standings beside the states of releases.
func (c *Coordinator) rank(ctx context.Context) error {
	for {
		if n, err := c.store.Rank(ctx, rankBatch); err != nil || n == 0 {
			return err
		}
		if err := retry.Sleep(ctx, rankPause); err != nil {
			return err
		}
	}
}

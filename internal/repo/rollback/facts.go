package rollback

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxConcurrentQueries limits a rollback's concurrent requests to the coordinator. A source
// can have hundreds of releases.
const maxConcurrentQueries = 4

// rollbackFacts holds the coordinator's information about the sources that a rollback
// concerns, for one index. Its core is the record, the coordinator's history of the index.
// The record consists of spans ([history.Span]), each a period during which the index listed
// a file.
//
// Most of this is unverified, so it only suggests a plan, which the admins review before
// they sign.
type rollbackFacts struct {
	history.History

	conn   *bus.Conn
	index  bus.IndexName
	suites []string       // the suites whose decisions count for the index
	listed []history.Span // the entries of the last signed index, which is verified
	twin   string         // an apt component that lists the same packages as main, or ""

	isSigned bool                                     // the index has been signed at least once
	sources  []string                                 // the names for which the history is complete
	attempts map[history.Release][]*bus.ReleaseStatus // the results of readAttempts
}

// newRollbackFacts returns facts that have yet to be read. last is nil if the index was never signed.
func newRollbackFacts(conn *bus.Conn, t signindex.Target, format *indexformat.Format, last *signindex.Signed) *rollbackFacts {
	f := &rollbackFacts{
		History: history.History{
			Format:    format,
			Releases:  map[attest.Digest]history.Release{},
			Withdrawn: map[attest.Digest]history.Withdrawal{},
			Decided:   map[history.Release]int64{},
		},
		conn:     conn,
		index:    bus.IndexName(t.Name()),
		suites:   t.CountedSuites(),
		attempts: map[history.Release][]*bus.ReleaseStatus{},
	}
	if last != nil {
		f.isSigned = true
		f.listed = history.SpansOf(last.Packages)
		f.twin = last.TwinOfMain()
	}
	return f
}

// read collects the history of the sources in names, of the files that the user has given,
// and of all packages that were built with them. A package leads to its source, and a
// source to further packages, so read repeats until it finds no new name.
func (f *rollbackFacts) read(ctx context.Context, names []string, given []history.File) error {
	sources := appendNew(f.sources, names...)
	var packages []string
	for previousCount := 0; previousCount < len(sources)+len(packages); {
		previousCount = len(sources) + len(packages)
		if err := f.readSpans(ctx, slices.Concat(sources, packages)); err != nil {
			return err
		}
		files := slices.Clone(given)
		for _, s := range f.Spans {
			files = append(files, s.File)
		}
		if err := f.readFiles(ctx, digestsOf(files)); err != nil {
			return err
		}
		for _, file := range files {
			sources = appendNew(sources, file.Source, f.ReleaseOf(file).Source)
			packages = appendNew(packages, file.Name)
		}
	}
	f.sources = sources
	return f.checkListedSpans()
}

// readSpans sets f.Spans to the coordinator's record for names, and for the packages that were
// built from sources with these names.
func (f *rollbackFacts) readSpans(ctx context.Context, names []string) (err error) {
	f.Spans, err = f.conn.IndexRecord(ctx, bus.IndexRecordQuery{Index: f.index, Names: names, Suites: f.suites})
	f.Spans = mergeIntoMain(f.Spans, f.twin)
	return publisher.AdviseRetry(err)
}

// checkListedSpans checks that each file that the record shows as listed is in the verified
// last signed index, with the same name and version. This keeps a coordinator from tricking
// the admins into withdrawing a listed file under a false name.
func (f *rollbackFacts) checkListedSpans() error {
	signed := map[attest.Digest]history.File{}
	for _, s := range f.listed {
		signed[s.SHA256] = s.File
	}
	for _, s := range f.Spans {
		file := signed[s.SHA256]
		if s.IsListed() && (file.Name != s.Name || file.Version != s.Version) {
			return failure.Advise(fmt.Errorf("the server's record of %s differs from the last signed index; nothing was changed", words.Plain(s.FileName)),
				"if somebody has just published, run the command again")
		}
	}
	return nil
}

// readAttempts returns the status of each build request and retry for release, for all
// architectures, if it has packages for the index. An empty version stands for all versions.
func (f *rollbackFacts) readAttempts(ctx context.Context, release history.Release) ([]*bus.ReleaseStatus, error) {
	if attempts, isRead := f.attempts[release]; isRead || release.Source == "" {
		return attempts, nil
	}
	ids, err := f.listAttempts(ctx, release)
	if err != nil {
		return nil, err
	}
	attempts := make([]*bus.ReleaseStatus, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentQueries)
	for i, id := range ids {
		group.Go(func() (err error) {
			attempts[i], err = statement.StatusOf(ctx, f.conn, id)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	f.attempts[release] = slices.DeleteFunc(attempts, func(r *bus.ReleaseStatus) bool { return len(f.packagesOf(r)) == 0 })
	return f.attempts[release], nil
}

func (f *rollbackFacts) listAttempts(ctx context.Context, release history.Release) ([]attest.Digest, error) {
	var ids []attest.Digest
	for _, suite := range f.suites {
		q := bus.ListRequest{Suite: suite, Source: release.Source, Version: release.Version}
		for hasMore := true; hasMore; {
			page, err := f.conn.ListReleases(ctx, q)
			if err != nil {
				return nil, err
			}
			for _, listed := range page {
				// The next page continues after the last listed release.
				q.Opened = listed.Opened
				q.Release = listed.Release
				ids = append(ids, listed.Release)
			}
			hasMore = len(page) == bus.MaxList
		}
	}
	return ids, nil
}

// allAttemptsAt is like attemptsAt, for all versions of sources. That takes one request for
// each release, so the usual rollback must not need it.
func (f *rollbackFacts) allAttemptsAt(ctx context.Context, sources ...string) ([]*bus.ReleaseStatus, error) {
	var all []*bus.ReleaseStatus
	for _, source := range slices.Sorted(slices.Values(sources)) {
		attempts, err := f.readAttempts(ctx, history.Release{Source: source})
		if err != nil {
			return nil, err
		}
		all = append(all, attempts...)
	}
	return all, nil
}

// attemptsAt returns the attempts at each of releases; see [rollbackFacts.readAttempts]. An
// incomplete name has none.
func (f *rollbackFacts) attemptsAt(ctx context.Context, releases ...history.Release) ([]*bus.ReleaseStatus, error) {
	var all []*bus.ReleaseStatus
	for _, release := range releases {
		if release.Version == "" {
			continue
		}
		attempts, err := f.readAttempts(ctx, release)
		if err != nil {
			return nil, err
		}
		all = append(all, attempts...)
	}
	return all, nil
}

// packagesOf returns the files of a release that the index can list.
func (f *rollbackFacts) packagesOf(release *bus.ReleaseStatus) []bus.ArtifactStatus {
	return slices.DeleteFunc(slices.Clone(release.Artifacts), func(a bus.ArtifactStatus) bool {
		return repodir.EndingOf(f.Format, a.Name) == ""
	})
}

// readFiles adds what the coordinator knows about files to f.Withdrawn, f.Releases and f.Decided.
func (f *rollbackFacts) readFiles(ctx context.Context, files []attest.Digest) error {
	unknown := slices.DeleteFunc(slices.Clone(files), func(file attest.Digest) bool {
		_, known := f.Withdrawn[file]
		return known
	})
	origins, err := f.conn.FileOrigins(ctx, f.suites, unknown)
	if err != nil {
		return err
	}
	for _, o := range origins {
		switch {
		case o.IsWithdrawnByAdmin:
			f.Withdrawn[o.File] = history.WithdrawnByAdmin
		case o.IsWithdrawn:
			f.Withdrawn[o.File] = history.WithdrawnByOthers
		default:
			f.Withdrawn[o.File] = history.NotWithdrawn
		}
		if o.Source == "" {
			continue
		}
		release := history.Release{Source: o.Source, Version: o.Version}
		f.Releases[o.File] = release
		if first, isKnown := f.Decided[release]; o.LogIndex != nil && (!isKnown || *o.LogIndex < first) {
			f.Decided[release] = *o.LogIndex
		}
	}
	return nil
}

// appendNew appends the items that list does not contain yet. It is meant for short lists.
func appendNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

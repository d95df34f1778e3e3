package rollback

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxConcurrentQueries limits a rollback's concurrent requests to the coordinator. A source
// can have hundreds of old files.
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

	isSigned bool                            // the index has been signed at least once
	sources  []string                        // the names for which the history is complete
	releases map[string][]*bus.ReleaseStatus // by source; only releases with packages for the index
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
		releases: map[string][]*bus.ReleaseStatus{},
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
		if err := f.readReleases(ctx, sources); err != nil {
			return err
		}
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

// readSpans sets f.Spans to the coordinator's record for names and for the packages of the
// known releases.
func (f *rollbackFacts) readSpans(ctx context.Context, names []string) (err error) {
	q := bus.IndexRecordQuery{Index: f.index, Names: names}
	for _, release := range f.allReleases() {
		for _, a := range f.packagesOf(release) {
			q.Files = append(q.Files, a.SHA256)
		}
	}
	f.Spans, err = f.conn.IndexRecord(ctx, q)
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

func (f *rollbackFacts) readReleases(ctx context.Context, sources []string) error {
	for _, source := range sources {
		if _, known := f.releases[source]; known {
			continue
		}
		ids, err := f.listReleases(ctx, source)
		if err != nil {
			return err
		}
		releases, err := queryEach(ctx, f.conn, ids, statement.StatusOf)
		if err != nil {
			return err
		}
		f.releases[source] = slices.DeleteFunc(releases, func(r *bus.ReleaseStatus) bool { return len(f.packagesOf(r)) == 0 })
		for _, status := range f.releases[source] {
			f.recordDecision(status)
		}
	}
	return nil
}

// recordDecision updates f.Decided, which has the lowest log index among all attempts at a
// release.
func (f *rollbackFacts) recordDecision(status *bus.ReleaseStatus) {
	release := history.Release{Source: status.Source, Version: status.Version}
	first, isKnown := f.Decided[release]
	if status.LogIndex != nil && (!isKnown || *status.LogIndex < first) {
		f.Decided[release] = *status.LogIndex
	}
}

func (f *rollbackFacts) listReleases(ctx context.Context, source string) ([]attest.Digest, error) {
	var ids []attest.Digest
	for _, suite := range f.suites {
		q := bus.ListRequest{Suite: suite, Source: source}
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

func (f *rollbackFacts) allReleases() []*bus.ReleaseStatus {
	var all []*bus.ReleaseStatus
	for _, source := range slices.Sorted(maps.Keys(f.releases)) {
		all = append(all, f.releases[source]...)
	}
	return all
}

// attemptsAt returns the status of each known build request and retry that has the source
// and version of one of releases, for all architectures.
func (f *rollbackFacts) attemptsAt(releases ...history.Release) []*bus.ReleaseStatus {
	return slices.DeleteFunc(f.allReleases(), func(r *bus.ReleaseStatus) bool {
		return !slices.Contains(releases, history.Release{Source: r.Source, Version: r.Version})
	})
}

// packagesOf returns the files of a release that the index can list.
func (f *rollbackFacts) packagesOf(release *bus.ReleaseStatus) []bus.ArtifactStatus {
	return slices.DeleteFunc(slices.Clone(release.Artifacts), func(a bus.ArtifactStatus) bool {
		return repodir.EndingOf(f.Format, a.Name) == ""
	})
}

// readFiles fetches the withdrawal state of each of files that is not known yet, and stores
// it in f.Withdrawn. If a release in f.suites contains the file, it stores the first such
// release in f.Releases.
func (f *rollbackFacts) readFiles(ctx context.Context, files []attest.Digest) error {
	unknown := slices.DeleteFunc(slices.Clone(files), func(file attest.Digest) bool {
		_, known := f.Withdrawn[file]
		return known
	})
	states, err := queryEach(ctx, f.conn, unknown, readFileState)
	if err != nil {
		return err
	}
	isInCountedSuite := func(h bus.Holder) bool { return slices.Contains(f.suites, h.Suite) }
	for i, state := range states {
		f.Withdrawn[unknown[i]] = state.withdrawal
		if first := slices.IndexFunc(state.holders, isInCountedSuite); first >= 0 {
			f.Releases[unknown[i]] = history.Release{Source: state.holders[first].Source, Version: state.holders[first].Version}
		}
	}
	return nil
}

// fileState holds the releases that contain a file, and the file's withdrawal state.
type fileState struct {
	holders    []bus.Holder
	withdrawal history.Withdrawal
}

func readFileState(ctx context.Context, conn *bus.Conn, file attest.Digest) (fileState, error) {
	found, err := query.Target{Digest: file}.Withdrawable(ctx, conn)
	if err != nil {
		return fileState{}, err
	}
	lost, err := statement.FetchLost(ctx, conn, file)
	if err != nil {
		return fileState{}, err
	}
	isByAdmin := func(e *attest.Envelope) bool {
		w, err := attest.ParseWithdrawal(e.Payload)
		return err == nil && w.Role == attest.RoleAdmin
	}
	state := fileState{holders: found.Holders}
	switch {
	case slices.ContainsFunc(found.Withdrawals, isByAdmin):
		state.withdrawal = history.WithdrawnByAdmin
	// This includes withdrawals whose log entries were lost in a restore from a backup.
	case len(found.Withdrawals) > 0 || len(lost.Withdrawals) > 0:
		state.withdrawal = history.WithdrawnByOthers
	}
	return state, nil
}

// queryEach calls fetch for each of digests concurrently, and returns the results in the
// same order.
func queryEach[A any](ctx context.Context, conn *bus.Conn, digests []attest.Digest, fetch func(context.Context, *bus.Conn, attest.Digest) (A, error)) ([]A, error) {
	results := make([]A, len(digests))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentQueries)
	for i, digest := range digests {
		group.Go(func() (err error) {
			results[i], err = fetch(ctx, conn, digest)
			return err
		})
	}
	return results, group.Wait()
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

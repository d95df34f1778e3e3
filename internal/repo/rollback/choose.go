package rollback

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// choose decides what the rollback does to each index. It collects the facts (the files
// that each index has listed, their releases and their withdrawals), and has [history.Choose]
// compute the plans from them. It first finishes an interrupted publication.
func (r *rollback) choose(ctx context.Context, targets []signindex.Target) error {
	if err := r.finishPending(ctx); err != nil {
		return err
	}
	if err := r.openIndexes(ctx, targets); err != nil {
		return err
	}
	for _, argument := range r.Packages {
		if err := r.addRequest(ctx, argument); err != nil {
			return err
		}
	}
	if err := r.readFacts(ctx); err != nil {
		return err
	}
	r.repeatLostRollbacks()
	if err := r.checkNoReleaseIsLost(); err != nil {
		return err
	}
	if err := r.checkNoRollbackIsLost(ctx); err != nil {
		return err
	}

	// The next three steps use trial runs of history.Choose to find out what is still missing:
	//   - Releases that the server's history lacks are moved out of r.requests.
	//   - Files that left an index before the server began to record its history are added to
	//     the facts.
	//   - So are the packages that one index needs in order to go back to the same release as
	//     the other.
	if err := r.setAsideUnlisted(ctx); err != nil {
		return err
	}
	for _, x := range r.indexes {
		if err := x.readUnrecorded(ctx); err != nil {
			return err
		}
	}
	if err := r.readLacking(ctx); err != nil {
		return err
	}

	// This is the final choice.
	err := r.updatePlans()
	if refusal, isRefusal := errors.AsType[*history.Refusal](err); isRefusal {
		return r.participants()[refusal.Index].explainRefusal(refusal)
	}
	if err != nil {
		return err
	}
	return r.dropUnconcerned(ctx)
}

// participants returns the indexes that take part in the choice, in the order that
// [history.Request].Index refers to. They include the bystanders: indexes that are not rolled
// back, but for which the user has passed a package file.
func (r *rollback) participants() []*indexRollback { return slices.Concat(r.indexes, r.bystanders) }

func (r *rollback) histories() []*history.History {
	var histories []*history.History
	for _, x := range r.participants() {
		histories = append(histories, &x.facts.History)
	}
	return histories
}

// updatePlans recomputes the plans from the facts that are known so far. After a refusal,
// the plans may be empty.
func (r *rollback) updatePlans() error {
	plans, err := history.Choose(r.histories(), r.requests...)
	for i, x := range r.participants() {
		x.plan = &history.Plan{}
		if plans != nil {
			x.plan = plans[i]
		}
	}
	return err
}

// dropUnconcerned removes from r.indexes an index that the rollback does not affect, so that it
// cannot hold up another index that is affected. If no index is affected, all stay. An index
// also stays if its site shows what clients get, because the rollback then delivers the packages
// of an interrupted job too.
func (r *rollback) dropUnconcerned(ctx context.Context) error {
	var concerned []*indexRollback
	for _, x := range r.indexes {
		unlisted, err := x.facts.attemptsAt(ctx, r.unlisted...)
		if err != nil {
			return err
		}
		if x.facts.Host != nil || len(x.plan.Offers) > 0 || len(x.plan.Bad) > 0 || len(unlisted) > 0 {
			concerned = append(concerned, x)
		}
	}
	if len(concerned) > 0 {
		r.indexes = concerned
	}
	return nil
}

// findTargets returns the indexes of the repository.
func (r *rollback) findTargets(ctx context.Context) ([]signindex.Target, error) {
	if r.publishes() {
		if err := r.site.Load(ctx); err != nil {
			return nil, err
		}
	}
	targets, err := signindex.Find(r.publisher, r.Index, r.place().Dir)
	if err != nil {
		return nil, err
	}
	for _, t := range targets {
		if r.publishes() && !t.IsPublishedIn(r.place().Dir) {
			return nil, r.errNoRepository(t)
		}
	}
	return targets, nil
}

// finishPending finishes an interrupted publication in the repository. It refuses instead if that
// brings a higher version of a package that the user has named without a version. The user means
// the version that clients have, and the pending one may be its fix.
func (r *rollback) finishPending(ctx context.Context) error {
	if !r.publishes() {
		return nil
	}
	for _, x := range r.state.Indexes {
		for _, argument := range r.Packages {
			name := strings.TrimSuffix(argument, "=")
			served, pending := newestNamed(x, x.Served.Entries(), name), newestNamed(x, x.Pending, name)
			if served == nil || pending == nil || x.Format.CompareVersions(pending.Version, served.Version) <= 0 {
				continue
			}
			err := failure.Usagef("%v offers %s %s, but an interrupted run was about to publish %s; nothing was changed",
				r.place(), name, words.Plain(served.SourceVersion), words.Plain(pending.SourceVersion))
			return r.adviseNamingVersion(err, name, indexrecord.FileOf(*served), indexrecord.FileOf(*pending))
		}
	}
	return r.state.FinishPending(ctx)
}

// newestNamed returns the highest version among the entries of x whose package or source is
// called name, or nil.
func newestNamed(x *publish.IndexState, entries []repoindex.Entry, name string) (newest *repoindex.Entry) {
	for i, e := range entries {
		if (e.Name == name || e.Source == name) && (newest == nil || x.Format.CompareVersions(e.Version, newest.Version) > 0) {
			newest = &entries[i]
		}
	}
	return newest
}

// openIndexes sets r.indexes to targets. It leaves out an index that was never signed, and fails
// if none remains.
func (r *rollback) openIndexes(ctx context.Context, targets []signindex.Target) error {
	for i, t := range targets {
		x, err := r.openIndex(ctx, t)
		if err != nil {
			return err
		}
		if r.publishes() {
			x.served = r.state.Indexes[i]
		} else {
			x.readHostRecord(ctx)
		}
		if x.facts.isSigned {
			r.indexes = append(r.indexes, x)
		}
	}
	if len(r.indexes) == 0 {
		return failure.Usagef("%v has never been signed, so there is nothing to roll back", targets[0].Name())
	}
	return nil
}

func (r *rollback) openIndex(ctx context.Context, t signindex.Target) (*indexRollback, error) {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil, err
	}
	x := &indexRollback{rollback: r, index: t, format: format, copies: map[attest.Digest]repodir.Package{}}
	last, err := x.readLastSigned(ctx)
	if err != nil {
		return nil, err
	}
	x.facts = newRollbackFacts(r.conn, t, format, last)
	return x, nil
}

// readLastSigned fetches and verifies the last signed index. It returns nil if there is
// none.
func (x *indexRollback) readLastSigned(ctx context.Context) (*signindex.Signed, error) {
	last, err := signindex.LastSigned(ctx, x.publisher, x.index)
	if err != nil || last == nil {
		return nil, err
	}
	_, err = signindex.VerifySigned(ctx, x.publisher, last)
	return last, err
}

// addRequest parses argument, which is NAME, NAME=VERSION or the path of a package file,
// and adds it to r.requests.
func (r *rollback) addRequest(ctx context.Context, argument string) error {
	if format := statement.FormatOfPackage(argument); format != nil {
		return r.addFile(ctx, argument, format)
	}
	name, version, _ := strings.Cut(argument, "=")
	if attest.CheckPackageName(name) != nil {
		return r.errNoPackage(argument)
	}
	r.requests = append(r.requests, history.Request{Name: name, Version: version})
	return nil
}

// addFile adds the package file at path to r.requests, for the index that has the given
// format.
func (r *rollback) addFile(ctx context.Context, path string, format *indexformat.Format) error {
	hasFormat := func(x *indexRollback) bool { return x.format.Name == format.Name }
	if !slices.ContainsFunc(r.participants(), hasFormat) {
		if err := r.addBystander(ctx, path, format); err != nil {
			return err
		}
	}
	position := slices.IndexFunc(r.participants(), hasFormat)
	x := r.participants()[position]
	p, err := x.index.ReadPackage(path)
	if err != nil {
		return failure.New(failure.Usage, err)
	}
	x.copies[p.SHA256] = p
	r.given = append(r.given, path)
	r.requests = append(r.requests, history.Request{Name: p.Name, File: new(indexrecord.FileOf(p.Entry)), Index: position})
	return nil
}

// addBystander adds to r.bystanders the suite's index that has the given format and can
// share the repository. path is the package file that needs this index, and is named in the
// error if there is none.
func (r *rollback) addBystander(ctx context.Context, path string, format *indexformat.Format) error {
	own := r.indexes[0].index
	for i := range own.Suite.Indexes {
		t := signindex.Target{Suite: own.Suite, Index: &own.Suite.Indexes[i]}
		if t.Index.Format != format.Name || !t.CanShareDirectoryWith(own) {
			continue
		}
		x, err := r.openIndex(ctx, t)
		r.bystanders = append(r.bystanders, x)
		return err
	}
	return r.errNoPackage(path)
}

func (r *rollback) errNoPackage(argument string) error {
	var formats []string
	for _, x := range r.indexes {
		formats = append(formats, string(x.format.Name))
	}
	err := failure.Usagef("%s is neither the name of a package nor a package file for %s", argument, words.Or(formats))
	return failure.Advise(err, "name the package, as in reprosign rollback hello, and the repository with --dir or --remote")
}

// readFacts collects the history of each index. A name in one index can lead to a source
// that the other index knows only under other names, so it repeats until no index finds a
// new source.
func (r *rollback) readFacts(ctx context.Context) error {
	var sources []string
	for _, q := range r.requests {
		sources = appendNew(sources, q.Name)
	}
	for isIncomplete := true; isIncomplete; {
		isIncomplete = false
		for position, x := range r.participants() {
			if containsAll(x.facts.sources, sources) {
				continue
			}
			if err := x.facts.read(ctx, sources, r.filesFor(position)); err != nil {
				return err
			}
			sources = appendNew(sources, x.facts.sources...)
			isIncomplete = true
		}
	}
	for _, x := range r.indexes {
		if err := x.readHost(ctx); err != nil {
			return err
		}
	}
	return nil
}

// filesFor returns the files that the user has passed for the participant at position.
func (r *rollback) filesFor(position int) []history.File {
	var files []history.File
	for _, q := range r.requests {
		if q.File != nil && q.Index == position {
			files = append(files, *q.File)
		}
	}
	return files
}

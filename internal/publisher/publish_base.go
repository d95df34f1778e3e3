package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repository"
)

// ErrStale says that a directory lacks the last signed index.
var ErrStale = errors.New("does not have the last signed index")

// base is the index that a publication continues.
type base struct {
	*publishRun

	indexName IndexName
	path      string // no file is there in a new repository

	// accepted is the last signed index that the publication may replace. It is nil before the
	// first check, and with an older coordinator.
	accepted *bus.IndexBase
	// last is the last signed index. It is downloaded only if the directory lacks it.
	last *SignedIndex
	// isWrongPlace is set if a restore finds the index of another repository.
	isWrongPlace bool
}

func (run *publishRun) newBase(path string) *base {
	return &base{publishRun: run, indexName: run.target.Name(), path: path}
}

// begin makes the first check of a run, and reports whether the run supersedes the last signed index.
func (b *base) begin(ctx context.Context) (supersedes bool, err error) {
	if b.request.Restore {
		return false, b.findRestorePoint(ctx)
	}
	if b.continuation != nil {
		return b.beginFromServed()
	}
	supersedes, err = b.check(ctx, b.request.Supersede)
	if err != nil || osfile.Exists(b.path) {
		return supersedes, err
	}
	if neverSigned := b.accepted != nil && b.accepted.Request.IsZero(); neverSigned {
		b.Progress.Notef("starting a new repository in %s, for %v", b.request.Dir, b.indexName)
	} else {
		b.Progress.Warnf("starting a new repository in %s; the signer tracks one repository per index, so this supersedes any earlier repository for %v", b.request.Dir, b.indexName)
	}
	return supersedes, nil
}

// listAhead begins to read which files clients get before the next index, as far as they are known. The
// directory's index counts for more than the last signed index, which may never have been uploaded.
// Call await before the directory's index is replaced.
func (b *base) listAhead(m *migration) (await func() []repoindex.Entry) {
	path := b.path
	last := b.lastIfUnknownToDirectory()
	if b.signedRPMs != nil { // Its entries have been read already.
		if isSame, _ := fileMatches(path, repositoryFile(b.signedRPMs.content)); isSame {
			last = b.signedRPMs
		}
	}
	await = sync.OnceValue(func() []repoindex.Entry {
		if m != nil {
			return m.old.Packages
		}
		if last != nil {
			return last.Packages
		}
		entries, _ := readEntries(path) // A new repository has no index.
		return entries
	})
	go await()
	return await
}

// lastIfUnknownToDirectory returns the last signed index if a directory has no index of its own, because
// clients may then get that index from elsewhere. Otherwise, and always for a remote, it returns nil.
func (b *base) lastIfUnknownToDirectory() *SignedIndex {
	if osfile.Exists(b.path) || b.request.site.isRemote() {
		return nil
	}
	return b.last
}

// check refuses a run that would undo what the last signed index has published. supersede allows that
// for the index that this check finds, and for none that is signed afterwards. check reports whether
// supersede was needed.
func (b *base) check(ctx context.Context, supersede bool) (superseded bool, err error) {
	last, err := b.lastStatus(ctx, b.indexName)
	if errors.Is(err, ErrIndexUnavailable) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if last == nil {
		b.accepted = &bus.IndexBase{}
		return false, nil
	}
	if b.accepted != nil && b.accepted.Request == last.Request {
		return false, nil
	}
	err = b.checkContinues(ctx, last)
	superseded = supersede && errors.Is(err, ErrStale)
	if err != nil && !superseded {
		return false, err
	}
	b.accepted = &bus.IndexBase{Request: last.Request}
	return superseded, nil
}

// checkContinues refuses a directory that lacks the last signed index, unless it is new and loses no package.
func (b *base) checkContinues(ctx context.Context, last *bus.IndexStatus) error {
	if !osfile.Exists(b.path) {
		return b.checkKeepsAll(ctx, last)
	}
	err := b.checkHasLast(ctx, last)
	if errors.Is(err, ErrStale) && !errors.Is(err, ErrWrongPlace) {
		return b.explainOutdated(ctx, err, last)
	}
	return err
}

// checkHasLast refuses the base unless it is the last signed index, or is known to have all its changes.
func (b *base) checkHasLast(ctx context.Context, last *bus.IndexStatus) error {
	errUndoes := b.stalef("another run has updated %v, and this run would undo its changes", b.indexName)
	x, err := ReadIndex(b.path)
	if err != nil {
		// The error is not wrapped, because its advice is for those who write an index themselves.
		return b.adviseRepair(fmt.Errorf("%s: %w: %s", b.request.place(), repository.ErrDamaged, err.Error()))
	}
	files := filesDatabaseOf(x)
	if x.stored.SHA256 == last.SHA256 || files != nil && files.stored.SHA256 == last.SHA256 && listSamePackages(x, files) {
		return nil
	}
	request, decided, ok := b.signedAs(x)
	if !ok {
		return b.checkUnknown(ctx, x, b.stalef("it has another version of %v, whose evidence is missing or damaged, so this run may undo the changes of another run", b.indexName))
	}
	status, err := b.Conn.IndexStatus(ctx, request, 0)
	if err != nil && bus.KindOf(err) != bus.KindNotFound {
		return AdviseRetry(err)
	}
	if status.State != bus.IndexSigned && last.Requested <= decided {
		return b.checkUnknown(ctx, x, nil) // a restore has lost the base, and no run has published since
	}
	if status.State != bus.IndexSigned {
		return b.checkUnknown(ctx, x, errUndoes)
	}
	if !x.format.FilesDatabase || files != nil {
		return errUndoes
	}
	// The last signed file may be the files database that this copy lacks. The signer judges the
	// packages of a signed database only if nothing else has followed it.
	q, err := b.newIndexRequest(x, b.indexName)
	if err != nil {
		return err
	}
	verdict, err := q.check(ctx)
	switch {
	case verdict != nil:
		return nil
	case errors.Is(err, ErrRefused):
		return errUndoes
	}
	return err
}

// checkUnknown refuses x, an index that the server does not know, if it belongs to another repository.
// Otherwise it returns ifOwn.
func (b *base) checkUnknown(ctx context.Context, x *Index, ifOwn error) error {
	listed, err := x.readEntries()
	if err != nil {
		return ifOwn // The run reports the damage when it reads the lists.
	}
	return cmp.Or(b.checkSameRepository(ctx, listed), ifOwn)
}

func (b *base) stalef(format string, args ...any) error {
	return refusedf("%s %w: %s", b.request.place(), ErrStale, fmt.Sprintf(format, args...))
}

// listSamePackages reports whether a database agrees with its files database. A database that was cut
// off can be readable, and list fewer packages.
func listSamePackages(database, files *Index) bool {
	own, err := database.readListing()
	if err != nil {
		return false
	}
	other, err := files.readListing()
	return err == nil && own.SamePackages(other)
}

// signedAs returns the request for an index and the time of its decision, if the evidence beside the
// file is about this file and this index of the policy.
func (b *base) signedAs(x *Index) (request attest.Digest, decided attest.Time, ok bool) {
	bundle, signedRequest, err := readEvidence(x.format.EvidencePath(x.path))
	if err != nil || indexNameOf(signedRequest) != b.indexName || signedRequest.File.SHA256 != x.stored.SHA256 {
		return request, 0, false
	}
	decision, err := attest.ParseIndexDecision(bundle.Decision.Envelope.Payload)
	return bundle.Request.Digest(), decision.Decided, err == nil
}

// filesDatabaseOf returns the files database that is signed after a database, or nil if none can be read.
func filesDatabaseOf(x *Index) *Index {
	if !x.format.FilesDatabase {
		return nil
	}
	dir, name, ending := splitName(x.path, packagesKind)
	files, err := ReadIndex(dir + name + filesKind + ending)
	if err != nil {
		return nil
	}
	return files
}

// submit has the coordinators store the request. If the request has a base, they store it only while
// no other request is ahead. submit then waits for that request, which may yet be refused.
func (q *indexRequest) submit(ctx context.Context) error {
	if q.base == nil {
		_, err := q.send(ctx, q.Conn.SubmitIndex)
		return err
	}
	for hasWaited := false; ; hasWaited = true {
		if _, err := q.base.check(ctx, false); err != nil {
			return err
		}
		reply, err := q.send(ctx, q.submitContinuing)
		if err != nil || reply.Ahead.IsZero() {
			return err
		}
		// The wait below misses the deadline if each request that is ahead has ended by the time it asks.
		if hasWaited && !time.Now().Before(q.Deadline) {
			return Pendingf("other runs keep requesting %v first", q.indexName)
		}
		err = q.poll(ctx, func() (string, error) {
			ahead, err := q.Conn.IndexStatus(ctx, reply.Ahead, 1)
			if err != nil || ahead.State != bus.IndexWaiting {
				return "", AdviseRetry(err)
			}
			return fmt.Sprintf("another run has requested %v first: %s", q.indexName, ahead.Reason), nil
		})
		if err != nil {
			return err
		}
	}
}

// submitContinuing is [bus.Conn.SubmitIndex] with the base of the request, if the coordinator accepts a base.
func (q *indexRequest) submitContinuing(ctx context.Context, publisher string, s bus.IndexSubmission) (bus.IndexSubmitted, error) {
	if q.base.accepted != nil {
		s.Continues = q.base.accepted
		reply, err := q.Conn.SubmitIndex(ctx, publisher, s)
		if bus.KindOf(err) != bus.KindInvalid {
			return reply, err
		}
	}
	s.Continues = nil
	reply, err := q.Conn.SubmitIndex(ctx, publisher, s)
	if err == nil && len(reply.Missing) == 0 {
		q.Progress.Warnf("the coordinator is older than this program, and does not check that %s has the last signed index", q.publication.place())
	}
	return reply, err
}

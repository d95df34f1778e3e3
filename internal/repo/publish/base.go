package publish

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// ErrStale means that a repository does not have the last signed index.
var ErrStale = errors.New("does not have the last signed index")

// base is the index from which a run starts. A run ([publishRun]) applies one [Publication]
// to one index. Several jobs may publish the same index, each from its own copy of the
// repository. The methods of base check that this copy has the last signed index, so that
// the run does not undo the changes of another job.
//
// A run calls [base.begin] before it writes the next index. A request calls
// [base.Accept] before each submission, and sends the accepted index along. The
// coordinators then store the request only if that index is still the last signed one, and
// no other request is waiting.
//
// To supersede the last signed index is to publish without its changes.
type base struct {
	*publishRun

	indexName signindex.Name
	path      string // path of the index file, which does not exist in a new repository

	// accepted identifies the last signed index that the run has agreed to follow. Its
	// Request is zero if no index was ever signed. accepted is nil before the first check.
	accepted *bus.IndexBase
	// last is the last signed index, or nil if the run has not needed to download it.
	last *signindex.Signed
	// isWrongPlace is set if a restore ([Publication].Restore) finds that the directory has
	// the index of another repository.
	isWrongPlace bool
}

// newBase returns the base whose index file is at path. path may be "" if there is no
// index, or if the caller does not need it.
func (run *publishRun) newBase(path string) *base {
	return &base{publishRun: run, indexName: run.target.Name(), path: path}
}

// begin checks the base at the start of a run, and reports whether the run supersedes the
// last signed index instead of continuing it.
func (b *base) begin(ctx context.Context) (supersedes bool, err error) {
	if b.request.Restore {
		return false, b.findRestorePoint(ctx)
	}
	// b.continuation is set in the first round of a run on a remote. The run then starts
	// from the index that the remote serves.
	if b.continuation != nil {
		return b.beginFromServed()
	}
	supersedes, err = b.check(ctx, b.request.Supersede)
	if err != nil || osfile.Exists(b.path) {
		return supersedes, err
	}
	// The directory has no index, so the run starts a new repository.
	if neverSigned := b.accepted != nil && b.accepted.Request.IsZero(); neverSigned {
		b.Progress.Notef("starting a new repository in %s, for %v", b.request.Dir, b.indexName)
	} else {
		b.Progress.Warnf("starting a new repository in %s; the signer tracks one repository per index, so this supersedes any earlier repository for %v", b.request.Dir, b.indexName)
	}
	return supersedes, nil
}

// prefetchListed starts to read, in the background, the entries that clients currently get.
// The returned function waits for them, and must be called before the directory's index is
// replaced.
//
// The entries usually come from the directory's index, because the last signed index may
// never have been uploaded. Only a local directory without an index falls back to the last
// signed index. If migration is not nil, the run replaces another tool's index, and the
// entries come from that index.
func (b *base) prefetchListed(migration *migration) (await func() []repoindex.Entry) {
	path := b.path
	last := b.lastIfDirectoryHasNoIndex()
	if cached := b.request.signedRPMs.Last; cached != nil { // Reuse the cached rpm index if the directory has the same file.
		if isSame, _ := signindex.FileMatches(path, publisher.RepositoryFile(cached.Content)); isSame {
			last = cached
		}
	}
	await = sync.OnceValue(func() []repoindex.Entry {
		if migration != nil {
			return migration.old.Packages
		}
		if last != nil {
			return last.Packages
		}
		entries, _ := signindex.ReadEntries(path) // A new repository has no index.
		return entries
	})
	go await()
	return await
}

// lastIfDirectoryHasNoIndex returns b.last if the repository is a local directory without
// an index, because clients may then get the last signed index from elsewhere. Otherwise it
// returns nil.
func (b *base) lastIfDirectoryHasNoIndex() *signindex.Signed {
	if osfile.Exists(b.path) || b.request.site.isRemote() {
		return nil
	}
	return b.last
}

// check returns [ErrStale] if the run would undo the changes of the last signed index, and
// otherwise records that index in b.accepted. If supersede is true, check records the index
// instead of returning ErrStale, and reports in superseded that it did so.
func (b *base) check(ctx context.Context, supersede bool) (superseded bool, err error) {
	last, err := signindex.LastStatus(ctx, b.publishRun.Client, b.indexName)
	if err != nil {
		return false, err
	}
	if last == nil {
		b.accepted = &bus.IndexBase{}
		return false, nil
	}
	// An earlier call has accepted this index, and no other index was signed since.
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

// checkContinues refuses a directory that lacks the changes of the last signed index. A
// directory without an index passes if the run would lose no package.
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

// checkHasLast returns nil if the index at b.path is the last signed index, or is known to
// contain all its changes. If another run has changed the index since, or may have, the
// error wraps [ErrStale].
//
// Usually the two files are identical. Two exceptions pass as well: the index is newer than
// the coordinators' last signed index, because their database was restored from a backup;
// or it is a pacman database, and only its own files database was signed after it.
func (b *base) checkHasLast(ctx context.Context, last *bus.IndexStatus) error {
	errUndoes := b.stalef("another run has updated %v, and this run would undo its changes", b.indexName)
	x, err := signindex.Read(b.path)
	if err != nil {
		// The error is not wrapped, because its advice is for those who write an index themselves.
		return b.adviseRepair(fmt.Errorf("%s: %w: %s", b.request.place(), repodir.ErrDamaged, err.Error()))
	}
	files := filesDatabaseOf(x)
	// The copy is current if x is the last signed file. For pacman, the last signed file
	// may also be the files database beside x (NAME.files, which is signed after NAME.db),
	// provided that both list the same packages.
	if x.Stored.SHA256 == last.SHA256 || files != nil && files.Stored.SHA256 == last.SHA256 && listSamePackages(x, files) {
		return nil
	}

	// x is another file. Use the evidence beside it to ask the coordinators about it.
	request, decided, ok := b.signedAs(x)
	if !ok {
		return b.checkUnknown(ctx, x, b.stalef("it has another version of %v, whose evidence is missing or damaged, so this run may undo the changes of another run", b.indexName))
	}
	status, err := b.Conn.IndexStatus(ctx, request, 0)
	if err != nil && bus.KindOf(err) != bus.KindNotFound {
		return publisher.AdviseRetry(err)
	}
	// If the request was not found, status is zero, and so counts as not signed.
	if status.State != bus.IndexSigned && last.Requested <= decided {
		// The coordinators do not know x as signed, and their last signed index was
		// requested before x was decided. So a restore from backup has lost x, and no run
		// has published since.
		return b.checkUnknown(ctx, x, nil)
	}
	if status.State != bus.IndexSigned {
		return b.checkUnknown(ctx, x, errUndoes)
	}
	// x was signed, and another file was signed after it. That is another run's index,
	// except possibly in the pacman case below.
	if !x.Format.FilesDatabase || files != nil {
		return errUndoes
	}
	// This copy has no files database, so the last signed file may be the files database
	// that belongs to x. Let the signer check x: it returns a verdict on a signed database
	// only if nothing else has followed it.
	q, err := signindex.NewRequest(b.publishRun.Client, x, b.indexName)
	if err != nil {
		return err
	}
	q.Cache = b.request.signedRPMs
	verdict, err := q.Check(ctx)
	switch {
	case verdict != nil:
		return nil
	case errors.Is(err, publisher.ErrRefused):
		return errUndoes
	}
	return err
}

// checkUnknown handles an index x that is not known to be signed, because its evidence is
// unusable or the coordinators have no signature for it. It returns an error if x belongs
// to another repository, and otherwise errIfSameRepo, which may be nil.
func (b *base) checkUnknown(ctx context.Context, x *signindex.Index, errIfSameRepo error) error {
	listed, err := x.ReadEntries()
	if err != nil {
		return errIfSameRepo // The run reports the damage when it reads the lists.
	}
	if err := b.checkSameRepository(ctx, listed); err != nil {
		return err
	}
	return errIfSameRepo
}

// stalef returns a refusal that wraps [ErrStale].
func (b *base) stalef(format string, args ...any) error {
	return publisher.Refusedf("%s %w: %s", b.request.place(), ErrStale, fmt.Sprintf(format, args...))
}

// listSamePackages reports whether database and its files database list the same packages.
// A truncated database can still be readable, but then lists fewer packages.
func listSamePackages(database, files *signindex.Index) bool {
	own, err := database.ReadListing()
	if err != nil {
		return false
	}
	other, err := files.ReadListing()
	return err == nil && own.SamePackages(other)
}

// signedAs returns the request digest and the decision time from the evidence beside x. ok
// is false unless that evidence is about x's file and b.indexName.
func (b *base) signedAs(x *signindex.Index) (request attest.Digest, decided attest.Time, ok bool) {
	bundle, signedRequest, err := signindex.ReadEvidence(x.Format.EvidencePath(x.Path))
	if err != nil || signindex.NameOf(signedRequest) != b.indexName || signedRequest.File.SHA256 != x.Stored.SHA256 {
		return request, 0, false
	}
	decision, err := attest.ParseIndexDecision(bundle.Decision.Envelope.Payload)
	return bundle.Request.Digest(), decision.Decided, err == nil
}

// filesDatabaseOf returns the files database beside the pacman database x, or nil if there
// is no readable one.
func filesDatabaseOf(x *signindex.Index) *signindex.Index {
	if !x.Format.FilesDatabase {
		return nil
	}
	dir, name, ending := signindex.SplitName(x.Path, signindex.PackagesKind)
	files, err := signindex.Read(dir + name + signindex.FilesKind + ending)
	if err != nil {
		return nil
	}
	return files
}

// Accept implements [signindex.Base].
func (b *base) Accept(ctx context.Context) (*bus.IndexBase, error) {
	_, err := b.check(ctx, false)
	return b.accepted, err
}

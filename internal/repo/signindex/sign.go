package signindex

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencedir"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// Result is the outcome of checking, signing or publishing an index.
type Result struct {
	Name

	SHA256  attest.Digest // of the index file
	Request attest.Digest
	Verdict *verdict.Verdict // nil if the signer refused the index before it judged the packages
	Written []string         // paths of the written files, starting with the file that clients read first
	Left    []string         // package files that package publish took out of the index
	// Changes lists what package publish has changed for clients, starting with the
	// changes of an interrupted run that it has finished. It is nil if no index was
	// published.
	Changes []history.Update
	// ToRollBack are the refused packages that a rollback would fix, as arguments of reprosign rollback.
	ToRollBack []string

	// HasUsedDate is false if the signer would accept another index with the same date.
	HasUsedDate bool

	Older []repoindex.Entry // packages whose versions are refused as too low, and that a rollback could allow
}

// result returns the result for the verdict v, which may be nil. It adds local details to
// the problems in v.
func (q *Request) result(ctx context.Context, v *verdict.Verdict) *Result {
	if v != nil {
		q.explainUndecided(ctx, v.Problems)
		q.index.explainRelations(v.Problems)
		q.index.explainRelations(v.Uncovered)
	}
	_, older := q.findRefusedEntries(v)
	return &Result{
		Name: q.IndexName, SHA256: q.index.files[0].SHA256, Request: q.Digest, Verdict: v,
		ToRollBack: q.findPackagesToRollBack(v), Older: older,
	}
}

// resultOfRefusal returns a result without a verdict if err is a refusal, and otherwise nil.
func (q *Request) resultOfRefusal(ctx context.Context, err error) *Result {
	if !errors.Is(err, publisher.ErrRefused) {
		return nil
	}
	return q.result(ctx, nil)
}

// Check returns the signer's verdict on x as the index t, without requesting a
// signature or writing any file. If a server has accepted or refused the index, the result
// is not nil, even if there is also an error.
func Check(ctx context.Context, c *publisher.Client, x *Index, t Target) (*Result, error) {
	q, err := NewRequest(c, x, t.Name())
	if err != nil {
		return nil, err
	}
	return q.Preview(ctx)
}

// Preview implements [Check].
func (q *Request) Preview(ctx context.Context) (*Result, error) {
	files, err := q.index.readFilesDatabase()
	if err != nil {
		return nil, err
	}
	if err := q.checkLocally(ctx); err != nil {
		return q.resultOfRefusal(ctx, err), err
	}
	v, err := q.Check(ctx)
	if v == nil && !errors.Is(err, publisher.ErrRefused) {
		return nil, err
	}
	if files != nil && files.index == nil {
		q.Progress.Warnf("%s would not be signed, so pacman -Fy would fail: %v", files.path, files.unreadable)
	}
	return q.result(ctx, v), err
}

// checkLocally refuses the index for the reasons that the signer cannot know: an entry that
// clients cannot read, and what the repository knows but a restore has lost.
func (q *Request) checkLocally(ctx context.Context) error {
	if err := q.checkReadable(ctx); err != nil {
		return err
	}
	q.isReadable = true
	if q.EvidenceWriter == nil || !q.EvidenceWriter.HasLoss() {
		return nil
	}
	packages, err := q.index.digests()
	if err != nil {
		return err
	}
	isRollback := q.Origin != nil && q.Origin.IsRollback
	if err := q.EvidenceWriter.CheckPackages(packages, isRollback); err != nil {
		return publisher.Refusedf("%w", err)
	}
	return nil
}

// Sign requests the signature for x as the index t, verifies the evidence, and writes
// the signatures and the evidence beside the index file. Before it writes the signatures,
// it writes the evidence of the index and of its packages below x.Root. If a server has
// signed or refused the request, a result accompanies any error from that point on.
//
// For a pacman database, Sign then gets the files database (NAME.files) beside it
// signed too. A refusal of the files database is only a warning.
//
// If the file was signed before, but by certificates other than those the policy now names,
// or with evidence that the newest policy does not accept, Sign renews it: it replaces
// the file with one that lists the same packages, and gets that signed.
//
// After an interruption at any point, it is safe to call Sign again for the same
// files.
func Sign(ctx context.Context, c *publisher.Client, x *Index, t Target) (_ *Result, err error) {
	writer, err := OpenEvidence(ctx, c, x.Root, t.Suite.Name, nil)
	if err != nil {
		return nil, err
	}
	defer func() { CloseEvidence(ctx, writer, t.Suite.Name, err) }()
	q, result, err := requestFor(ctx, c, writer, x, t)
	if err != nil {
		return result, err
	}
	return q.Sign(ctx)
}

// CheckAndSign is like [Sign], but refuses an index that was signed before
// and would not be signed today, for example because a package was withdrawn. It also calls
// [UpdatePackageSignatures] for the packages beside the index.
func CheckAndSign(ctx context.Context, c *publisher.Client, x *Index, t Target) (_ *Result, err error) {
	// Only warn. Another program wrote the index, the lists and the packages, so their
	// modes are left alone.
	if webfile.IsPrivate(x.Path) {
		c.Progress.Warnf("other users cannot read %s; if a web server must, run chmod a+rX on the index and the packages, and write them with umask 022", x.Path)
	}
	writer, err := OpenEvidence(ctx, c, x.Root, t.Suite.Name, nil)
	if err != nil {
		return nil, err
	}
	defer func() { CloseEvidence(ctx, writer, t.Suite.Name, err) }()
	q, result, err := requestFor(ctx, c, writer, x, t)
	if err != nil {
		return result, err
	}
	status, err := q.status(ctx)
	if err != nil {
		return nil, err
	}
	// q.Sign may reuse the existing signature, so first ask whether the signer would
	// still accept the index.
	if status != nil && status.State == bus.IndexSigned {
		if v, err := q.Check(ctx); err != nil {
			return q.result(ctx, v), err
		}
	}
	if result, err = q.Sign(ctx); err != nil {
		return result, err
	}
	return result, UpdatePackageSignatures(ctx, c, x, func(file string) string { return filepath.Join(filepath.Dir(x.Path), file) })
}

// requestFor returns the request for x or, if x must be renewed (see [Sign]),
// for its replacement. It returns a result only together with an error that wraps
// [publisher.ErrRefused].
func requestFor(ctx context.Context, c *publisher.Client, writer *evidencedir.Writer, x *Index, t Target) (*Request, *Result, error) {
	q, err := NewRequest(c, x, t.Name())
	if err != nil {
		return nil, nil, err
	}
	q.EvidenceWriter = writer
	// The evidence of the published index shows whether a restore from backup has lost that
	// index.
	warnIfLost(ctx, c, x.Format.EvidencePath(x.Path))
	next, err := q.renewIfNeeded(ctx)
	if err == nil && next != q {
		err = q.checkRenewable(ctx, next)
	}
	if errors.Is(err, publisher.ErrRefused) {
		return nil, q.result(ctx, nil), err
	}
	return next, nil, err
}

// Sign checks the index locally, gets it signed unless it is signed already, and writes the
// signatures and the evidence. It then does the same for the files database, if there is
// one.
func (q *Request) Sign(ctx context.Context) (*Result, error) {
	if err := q.index.checkName(); err != nil {
		return nil, err
	}
	files, err := q.index.readFilesDatabase()
	if err != nil {
		return nil, err
	}
	if err := q.checkLocally(ctx); err != nil {
		return q.resultOfRefusal(ctx, err), err
	}
	// Repair the file modes of the packages' evidence while waiting for the signer.
	var repairing sync.WaitGroup
	repairing.Go(q.repairEvidenceAhead)
	var status *bus.IndexStatus
	if q.isResumed {
		status, err = q.resume(ctx)
	} else {
		status, err = q.decide(ctx, q.AwaitPackages)
	}
	repairing.Wait()
	// A refusal without a status means that the coordinators did not accept the request. For a
	// pacman database, the cause may be its own files database, which is signed after it.
	if status == nil && errors.Is(err, publisher.ErrRefused) && files != nil && files.index != nil {
		status, err = q.checkOnlyFilesFollowed(ctx, files.index, err)
	}
	if status == nil {
		return q.resultOfRefusal(ctx, err), err
	}
	result := q.result(ctx, verdict.Parse(status.Verdict))
	// A decision uses up its date even if it is never signed.
	result.HasUsedDate = status.LogIndex != nil || !refusesPackages(status)
	if err != nil {
		return result, err
	}
	result.Written, err = q.writeSignatures(ctx, PackagesKind)
	if err != nil || files == nil {
		return result, err
	}
	written, err := q.signFilesDatabase(ctx, files)
	result.Written = append(result.Written, written...)
	return result, err
}

// checkOnlyFilesFollowed handles refusal, the error with which the coordinators reject a
// signed pacman database because another file was signed after it. That is harmless if the
// last signed file is the database's own files database, files. It then returns the
// database's status. Otherwise it returns refusal or another error.
func (q *Request) checkOnlyFilesFollowed(ctx context.Context, files *Index, refusal error) (*bus.IndexStatus, error) {
	filesRequest, err := q.filesRequest(ctx, files)
	if err != nil {
		return nil, err
	}
	// Both must be signed already. q comes last, so that status is q's afterward.
	var status *bus.IndexStatus
	for _, r := range []*Request{filesRequest, q} {
		if status, err = r.status(ctx); err != nil {
			return nil, err
		}
		if status == nil || status.State != bus.IndexSigned {
			return nil, refusal
		}
	}
	// This is refused unless the files database is the last signed file.
	if _, err := filesRequest.decide(ctx, false); err != nil {
		return nil, err
	}
	return status, nil
}

// filesRequest returns the request for the files database or, if that must be renewed, for
// its replacement.
func (q *Request) filesRequest(ctx context.Context, files *Index) (*Request, error) {
	next, err := q.forFile(files)
	if err != nil {
		return nil, err
	}
	return next.renewIfNeeded(ctx)
}

// signFilesDatabase gets the files database signed, and returns the paths that it has
// written. Call it after q's database is signed. If the files database is unreadable or
// refused, it warns and removes the old signatures.
func (q *Request) signFilesDatabase(ctx context.Context, files *filesDatabase) ([]string, error) {
	refusal := files.unreadable
	if files.index != nil {
		next, err := q.filesRequest(ctx, files.index)
		if err != nil {
			return nil, err
		}
		// An earlier signature is sufficient, because the packages are the same.
		_, refusal = next.resume(ctx)
		if refusal == nil {
			return next.writeSignatures(ctx, FilesKind)
		}
		if !errors.Is(refusal, publisher.ErrRefused) {
			return nil, refusal
		}
	}
	q.Progress.Warnf("the database is signed, but %s is not, so pacman -Fy will fail: %v", files.path, refusal)
	return nil, files.removeSignatures()
}

// LeftWithoutSuccessor returns the files that were taken out of the index (r.Left), except
// those that r.Changes shows as replaced by another file.
func (r *Result) LeftWithoutSuccessor() []string {
	isSuperseded := map[string]bool{}
	for _, change := range r.Changes {
		for _, name := range change.Superseded {
			isSuperseded[name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(r.Left), func(file string) bool { return isSuperseded[path.Base(file)] })
}

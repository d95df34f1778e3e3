package publisher

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher/evidencedir"
	"github.com/reprosign/reprosign/internal/pure/offer"
	"github.com/reprosign/reprosign/internal/status/verdict"
)

// IndexResult is the outcome of checking, signing or publishing an index.
type IndexResult struct {
	IndexName

	SHA256  attest.Digest // of the index file
	Request attest.Digest
	Verdict *verdict.Verdict // nil if the signer refused the index before it judged the packages
	Written []string         // paths of the written files, starting with the file that clients read first
	Left    []string         // package files that [Client.Publish] took out of the index
	// Changes lists what [Client.Publish] has changed for clients, starting with the
	// changes of an interrupted run that it has finished. It is nil if no index was
	// published, and for a rollback in a directory.
	Changes []offer.Update
	// ToRollBack are the refused packages that a rollback would fix, as arguments of reprosign rollback.
	ToRollBack []string

	older []repoindex.Entry // packages whose versions are refused as too low, and that a rollback could allow
}

// result returns the result for the verdict v, which may be nil. It adds local details to
// the problems in v.
func (q *indexRequest) result(ctx context.Context, v *verdict.Verdict) *IndexResult {
	if v != nil {
		q.explainUndecided(ctx, v.Problems)
		q.index.explainRelations(v.Problems)
		q.index.explainRelations(v.Uncovered)
	}
	_, older := q.findRefusedEntries(v)
	return &IndexResult{
		IndexName: q.indexName, SHA256: q.index.files[0].SHA256, Request: q.digest, Verdict: v,
		ToRollBack: q.findPackagesToRollBack(v), older: older,
	}
}

// resultOfRefusal returns a result without a verdict if err is a refusal, and otherwise nil.
func (q *indexRequest) resultOfRefusal(ctx context.Context, err error) *IndexResult {
	if !errors.Is(err, ErrRefused) {
		return nil
	}
	return q.result(ctx, nil)
}

// CheckIndex returns the signer's verdict on x as the index t, without requesting a
// signature or writing any file. If a server has accepted or refused the index, the result
// is not nil, even if there is also an error.
func (c *Client) CheckIndex(ctx context.Context, x *Index, t IndexTarget) (*IndexResult, error) {
	q, err := c.newIndexRequest(x, t.Name())
	if err != nil {
		return nil, err
	}
	return q.preview(ctx)
}

// preview implements [Client.CheckIndex].
func (q *indexRequest) preview(ctx context.Context) (*IndexResult, error) {
	files, err := q.index.readFilesDatabase()
	if err != nil {
		return nil, err
	}
	if err := q.checkLocally(ctx); err != nil {
		return q.resultOfRefusal(ctx, err), err
	}
	v, err := q.check(ctx)
	if v == nil && !errors.Is(err, ErrRefused) {
		return nil, err
	}
	if files != nil && files.index == nil {
		q.Progress.Warnf("%s would not be signed, so pacman -Fy would fail: %v", files.path, files.unreadable)
	}
	return q.result(ctx, v), err
}

// checkLocally refuses the index for the reasons that the signer cannot know: an entry that
// clients cannot read, and what the repository knows but a restore has lost.
func (q *indexRequest) checkLocally(ctx context.Context) error {
	if err := q.checkReadable(ctx); err != nil {
		return err
	}
	if q.evidenceWriter == nil || !q.evidenceWriter.HasLoss() {
		return nil
	}
	packages, err := q.index.digests()
	if err != nil {
		return err
	}
	isRollback := q.publication != nil && q.publication.IsRollback
	if err := q.evidenceWriter.CheckPackages(packages, isRollback); err != nil {
		return refusedf("%w", err)
	}
	return nil
}

// SignIndex requests the signature for x as the index t, verifies the evidence, and writes
// the signatures and the evidence beside the index file. Before it writes the signatures,
// it writes the evidence of the index and of its packages below x.Root. If a server has
// signed or refused the request, a result accompanies any error from that point on.
//
// For a pacman database, SignIndex then gets the files database (NAME.files) beside it
// signed too. A refusal of the files database is only a warning.
//
// If the file was signed before, but by certificates other than those the policy now names,
// or with evidence that the newest policy does not accept, SignIndex renews it: it replaces
// the file with one that lists the same packages, and gets that signed.
//
// After an interruption at any point, it is safe to call SignIndex again for the same
// files.
func (c *Client) SignIndex(ctx context.Context, x *Index, t IndexTarget) (*IndexResult, error) {
	return c.withEvidenceWriter(ctx, x.Root, t.Suite.Name, func(ctx context.Context, writer *evidencedir.Writer) (*IndexResult, error) {
		q, result, err := c.requestFor(ctx, writer, x, t)
		if err != nil {
			return result, err
		}
		return q.signOrReuse(ctx)
	})
}

// CheckAndSignIndex is like [Client.SignIndex], but refuses an index that was signed before
// and would not be signed today, for example because a package was withdrawn. It also calls
// [Client.UpdatePackageSignatures] for the packages beside the index.
func (c *Client) CheckAndSignIndex(ctx context.Context, x *Index, t IndexTarget) (*IndexResult, error) {
	// Only warn. Another program wrote the index, the lists and the packages, so their
	// modes are left alone.
	if webfile.IsPrivate(x.path) {
		c.Progress.Warnf("other users cannot read %s; if a web server must, run chmod a+rX on the index and the packages, and write them with umask 022", x.path)
	}
	return c.withEvidenceWriter(ctx, x.Root, t.Suite.Name, func(ctx context.Context, writer *evidencedir.Writer) (*IndexResult, error) {
		return c.checkAndSign(ctx, writer, x, t)
	})
}

func (c *Client) checkAndSign(ctx context.Context, writer *evidencedir.Writer, x *Index, t IndexTarget) (*IndexResult, error) {
	q, result, err := c.requestFor(ctx, writer, x, t)
	if err != nil {
		return result, err
	}
	status, err := q.status(ctx)
	if err != nil {
		return nil, err
	}
	// signOrReuse may reuse the existing signature, so first ask whether the signer would
	// still accept the index.
	if status != nil && status.State == bus.IndexSigned {
		if v, err := q.check(ctx); err != nil {
			return q.result(ctx, v), err
		}
	}
	if result, err = q.signOrReuse(ctx); err != nil {
		return result, err
	}
	return result, c.UpdatePackageSignatures(ctx, x, func(file string) string { return filepath.Join(filepath.Dir(x.path), file) })
}

// requestFor returns the request for x or, if x must be renewed (see [Client.SignIndex]),
// for its replacement. It returns a result only together with an error that wraps
// [ErrRefused].
func (c *Client) requestFor(ctx context.Context, writer *evidencedir.Writer, x *Index, t IndexTarget) (*indexRequest, *IndexResult, error) {
	q, err := c.newIndexRequest(x, t.Name())
	if err != nil {
		return nil, nil, err
	}
	q.evidenceWriter = writer
	// The evidence of the published index shows whether a restore from backup has lost that
	// index.
	c.warnIfLost(ctx, x.format.EvidencePath(x.path))
	next, err := q.renewIfNeeded(ctx)
	if err == nil && next != q {
		err = q.checkRenewable(ctx, next)
	}
	if errors.Is(err, ErrRefused) {
		return nil, q.result(ctx, nil), err
	}
	return next, nil, err
}

// signOrReuse requests the signature for the index, or reuses the signature that it already
// has, and writes the signature files.
func (q *indexRequest) signOrReuse(ctx context.Context) (*IndexResult, error) {
	return q.signAndWrite(ctx, func(files *filesDatabase) (*bus.IndexStatus, error) {
		status, err := q.decide(ctx, q.AwaitPackages)
		// A refusal without a status means that the coordinators did not accept the
		// request. For a pacman database, the cause may be its own files database, which is
		// signed after it.
		if status == nil && errors.Is(err, ErrRefused) && files != nil && files.index != nil {
			return q.checkOnlyFilesFollowed(ctx, files.index, err)
		}
		return status, err
	})
}

// signAndWrite checks the index locally, calls decide to get it signed, and writes the
// signatures and the evidence. It then does the same for the files database, if there is
// one. decide receives that files database, or nil, and may return a status together with
// an error.
func (q *indexRequest) signAndWrite(ctx context.Context, decide func(*filesDatabase) (*bus.IndexStatus, error)) (*IndexResult, error) {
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
	status, err := decide(files)
	repairing.Wait()
	if status == nil {
		return q.resultOfRefusal(ctx, err), err
	}
	result := q.result(ctx, verdict.Parse(status.Verdict))
	if err != nil {
		return result, err
	}
	result.Written, err = q.writeSignatures(ctx, packagesKind)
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
func (q *indexRequest) checkOnlyFilesFollowed(ctx context.Context, files *Index, refusal error) (*bus.IndexStatus, error) {
	filesRequest, err := q.filesRequest(ctx, files)
	if err != nil {
		return nil, err
	}
	// Both must be signed already. q comes last, so that status is q's afterward.
	var status *bus.IndexStatus
	for _, r := range []*indexRequest{filesRequest, q} {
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
func (q *indexRequest) filesRequest(ctx context.Context, files *Index) (*indexRequest, error) {
	next, err := q.forFile(files)
	if err != nil {
		return nil, err
	}
	return next.renewIfNeeded(ctx)
}

// signFilesDatabase gets the files database signed, and returns the paths that it has
// written. Call it after q's database is signed. If the files database is unreadable or
// refused, it warns and removes the old signatures.
func (q *indexRequest) signFilesDatabase(ctx context.Context, files *filesDatabase) ([]string, error) {
	refusal := files.unreadable
	if files.index != nil {
		next, err := q.filesRequest(ctx, files.index)
		if err != nil {
			return nil, err
		}
		// An earlier signature is sufficient, because the packages are the same.
		_, refusal = next.resume(ctx)
		if refusal == nil {
			return next.writeSignatures(ctx, filesKind)
		}
		if !errors.Is(refusal, ErrRefused) {
			return nil, refusal
		}
	}
	q.Progress.Warnf("the database is signed, but %s is not, so pacman -Fy will fail: %v", files.path, refusal)
	return nil, files.removeSignatures()
}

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

// IndexResult is what the signer made of an index.
type IndexResult struct {
	IndexName

	SHA256  attest.Digest // of the index file
	Request attest.Digest
	Verdict *verdict.Verdict // nil if the signer refused the index before it judged the packages
	Written []string         // files, the one that clients read first at the beginning
	Left    []string         // package files that [Client.Publish] took out of the index
	// Changes says what [Client.Publish] has changed for clients, beginning with the index of an interrupted run.
	// It is nil if no index was published, and for a rollback.
	Changes []offer.Update
	// ToRollBack are the refused packages that a rollback would fix, as arguments of reprosign rollback.
	ToRollBack []string

	older []repoindex.Entry // the packages that are refused because the index may not go back to their versions
}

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

// CheckIndex returns what [Client.SignIndex] would make of an index, and changes nothing. There is
// a result whenever a server has accepted or refused the index, also with an error.
func (c *Client) CheckIndex(ctx context.Context, x *Index, t IndexTarget) (*IndexResult, error) {
	q, err := c.newIndexRequest(x, t.Name())
	if err != nil {
		return nil, err
	}
	return q.preview(ctx)
}

// preview is [Client.CheckIndex] for a request.
func (q *indexRequest) preview(ctx context.Context) (*IndexResult, error) {
	files, err := q.index.readFilesDatabase()
	if err != nil {
		return nil, err
	}
	if err := q.checkReadable(ctx); err != nil {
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

// SignIndex has an index signed, verifies the evidence, and writes signatures and evidence beside the
// index. After a pacman database it does the same for the files database beside it; a refusal of
// that one is only a warning. There is a result whenever a server has signed or refused the
// index, also with an error.
//
// Before the signatures, Index.Root gets the evidence of the index and its packages.
//
// If the file was signed before, by other certificates than the policy names now or with evidence
// that the newest policy does not accept, SignIndex replaces it by one with the same packages.
//
// SignIndex can be called again for the same files, wherever it was interrupted.
func (c *Client) SignIndex(ctx context.Context, x *Index, t IndexTarget) (*IndexResult, error) {
	return c.withEvidenceWriter(ctx, x.Root, t.Suite.Name, func(ctx context.Context, served *evidencedir.Writer) (*IndexResult, error) {
		q, result, err := c.requestFor(ctx, served, x, t)
		if err != nil {
			return result, err
		}
		return q.signOrFind(ctx)
	})
}

// CheckAndSignIndex is [Client.SignIndex] with the verdict of [Client.CheckIndex]: it refuses an index that was
// signed before and would not be signed today, for example because a package was withdrawn. It also
// does [Client.UpdatePackageSignatures] for the packages beside the index.
func (c *Client) CheckAndSignIndex(ctx context.Context, x *Index, t IndexTarget) (*IndexResult, error) {
	// Another program has written the index, the lists and the packages, so their modes are not ours to change.
	if webfile.IsPrivate(x.path) {
		c.Progress.Warnf("other users cannot read %s; if a web server must, run chmod a+rX on the index and the packages, and write them with umask 022", x.path)
	}
	return c.withEvidenceWriter(ctx, x.Root, t.Suite.Name, func(ctx context.Context, served *evidencedir.Writer) (*IndexResult, error) {
		return c.checkAndSign(ctx, served, x, t)
	})
}

func (c *Client) checkAndSign(ctx context.Context, served *evidencedir.Writer, x *Index, t IndexTarget) (*IndexResult, error) {
	q, result, err := c.requestFor(ctx, served, x, t)
	if err != nil {
		return result, err
	}
	status, err := q.status(ctx)
	if err != nil {
		return nil, err
	}
	if status != nil && status.State == bus.IndexSigned {
		if v, err := q.check(ctx); err != nil {
			return q.result(ctx, v), err
		}
	}
	if result, err = q.signOrFind(ctx); err != nil {
		return result, err
	}
	return result, c.UpdatePackageSignatures(ctx, x, func(file string) string { return filepath.Join(filepath.Dir(x.path), file) })
}

// requestFor returns the request for an index, or for the file that must replace it. A refusal comes
// with a result.
func (c *Client) requestFor(ctx context.Context, served *evidencedir.Writer, x *Index, t IndexTarget) (*indexRequest, *IndexResult, error) {
	q, err := c.newIndexRequest(x, t.Name())
	if err != nil {
		return nil, nil, err
	}
	q.evidenceWriter = served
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

// signOrFind has the index signed, or finds the signature that it has.
func (q *indexRequest) signOrFind(ctx context.Context) (*IndexResult, error) {
	return q.signAndWrite(ctx, func(files *filesDatabase) (*bus.IndexStatus, error) {
		status, err := q.decide(ctx, q.AwaitPackages)
		if status == nil && errors.Is(err, ErrRefused) && files != nil && files.index != nil {
			return q.checkOnlyFilesFollowed(ctx, files.index, err)
		}
		return status, err
	})
}

// signAndWrite does all that comes before and after the decision about the index itself.
func (q *indexRequest) signAndWrite(ctx context.Context, decide func(*filesDatabase) (*bus.IndexStatus, error)) (*IndexResult, error) {
	if err := q.index.checkName(); err != nil {
		return nil, err
	}
	files, err := q.index.readFilesDatabase()
	if err != nil {
		return nil, err
	}
	if err := q.checkReadable(ctx); err != nil {
		return q.resultOfRefusal(ctx, err), err
	}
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

// checkOnlyFilesFollowed returns the status of a database that the coordinators refuse as old, if only
// its own files database was signed after it. Otherwise it returns the refusal.
func (q *indexRequest) checkOnlyFilesFollowed(ctx context.Context, files *Index, refused error) (*bus.IndexStatus, error) {
	next, err := q.filesRequest(ctx, files)
	if err != nil {
		return nil, err
	}
	var status *bus.IndexStatus
	for _, r := range []*indexRequest{next, q} {
		if status, err = r.status(ctx); err != nil {
			return nil, err
		}
		if status == nil || status.State != bus.IndexSigned {
			return nil, refused
		}
	}
	if _, err := next.decide(ctx, false); err != nil { // refused unless it is the newest
		return nil, err
	}
	return status, nil
}

// filesRequest returns the request for the files database, or for the file that must replace it.
func (q *indexRequest) filesRequest(ctx context.Context, files *Index) (*indexRequest, error) {
	next, err := q.forFile(files)
	if err != nil {
		return nil, err
	}
	return next.renewIfNeeded(ctx)
}

// signFilesDatabase has the files database signed after the database of the request.
func (q *indexRequest) signFilesDatabase(ctx context.Context, files *filesDatabase) ([]string, error) {
	refused := files.unreadable
	if files.index != nil {
		next, err := q.filesRequest(ctx, files.index)
		if err != nil {
			return nil, err
		}
		// A signature from an earlier time is as good: the packages are the same.
		_, refused = next.resume(ctx)
		if refused == nil {
			return next.writeSignatures(ctx, filesKind)
		}
		if !errors.Is(refused, ErrRefused) {
			return nil, refused
		}
	}
	q.Progress.Warnf("the database is signed, but %s is not, so pacman -Fy will fail: %v", files.path, refused)
	return nil, files.removeSignatures()
}

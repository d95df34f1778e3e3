package publisher

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// The base of a publication is the index that it continues.

// Released servers have no code for these two refusals of an index that a later one has replaced.
const (
	coordinatorSaysReplaced = "and a later one is signed"
	signerSaysReplaced      = "was signed before, and others followed it"
)

// errStale says that a directory lacks the last signed index.
var errStale = errors.New("does not have the last signed index")

// checkBase refuses to continue the index at a path if a later one was signed: the next index would
// undo the changes of that one. A new repository has no base, and passes. So does a base that the
// coordinators do not know, as after a restore.
func (c *Client) checkBase(ctx context.Context, dir, base string, as IndexName) error {
	if !osfile.Exists(base) {
		return nil
	}
	x, err := ReadIndex(base)
	if err != nil {
		return err
	}
	replaced, err := c.isReplaced(ctx, x, as)
	if err != nil || !replaced {
		return err
	}
	return failure.Advise(refusedf("%s %w: another run has continued %v, and this run would undo its changes", dir, errStale, as),
		"download the repository again when that run has uploaded it, and repeat this command; "+
			"if that run's copy is lost, add its packages here and give --supersede")
}

// isReplaced reports whether another index was signed after this one.
func (c *Client) isReplaced(ctx context.Context, x *Index, as IndexName) (bool, error) {
	bundle, request, err := readEvidence(x.format.EvidencePath(x.path))
	if err != nil || nameOf(request) != as {
		return false, nil //nolint:nilerr // nothing shows that it was ever signed as this index
	}
	status, err := c.Conn.IndexStatus(ctx, bundle.Request.Digest(), 0)
	if bus.KindOf(err) == bus.KindNotFound {
		return false, nil
	}
	if err != nil {
		return false, AdviseRetry(err)
	}
	if status.State != bus.IndexSigned {
		return false, nil
	}
	if last := signedLast(x); last != nil {
		q, err := c.newIndexRequest(last, as)
		if err != nil {
			return false, err
		}
		own, err := q.status(ctx)
		if err != nil {
			return false, err
		}
		if own != nil && own.State == bus.IndexSigned {
			return q.isReplacedForCoordinator(ctx)
		}
	}
	q, err := c.newIndexRequest(x, as)
	if err != nil {
		return false, err
	}
	return q.isReplacedForSigner(ctx)
}

// signedLast returns the file that is signed last when an index is published: the index itself, or
// its files database. It returns nil if that file cannot be read.
func signedLast(x *Index) *Index {
	if !x.format.FilesDatabase {
		return x
	}
	dir, name, ending := splitName(x.path, packagesKind)
	files, err := ReadIndex(dir + name + filesKind + ending)
	if err != nil {
		return nil
	}
	return files
}

// isReplacedForCoordinator repeats a request that is signed already. That changes nothing, and the
// coordinator refuses it exactly if a later index is signed.
func (q *indexRequest) isReplacedForCoordinator(ctx context.Context) (bool, error) {
	_, err := q.send(ctx, q.Conn.SubmitIndex)
	if errors.Is(err, ErrRefused) {
		return strings.Contains(err.Error(), coordinatorSaysReplaced), nil
	}
	return false, err
}

// isReplacedForSigner serves where this publisher has no request to repeat, for example because
// another publisher made it. The signer also counts a later index that was decided and never signed.
func (q *indexRequest) isReplacedForSigner(ctx context.Context) (bool, error) {
	_, err := q.check(ctx)
	if errors.Is(err, ErrRefused) {
		return reason.OfError(err) == bus.CodeLaterDate || strings.Contains(err.Error(), signerSaysReplaced), nil
	}
	return false, err
}

// listedFiles returns the files that the index at a path lists, by the keys that decisions use.
// It serves only for messages, so an index that is missing or damaged lists nothing.
func listedFiles(path string) map[attest.Key]string {
	files := map[attest.Key]string{}
	x, err := ReadIndex(path)
	if err != nil {
		return files
	}
	_ = x.Packages(func(e repoindex.Entry) error {
		files[attest.KeyOf(e.SHA256)] = e.File
		return nil
	})
	return files
}

// filesLeft returns the files that were listed before and are not listed now, sorted.
func filesLeft(before, now map[attest.Key]string) []string {
	var left []string
	for key, file := range before {
		if _, stays := now[key]; !stays {
			left = append(left, file)
		}
	}
	slices.Sort(left)
	return left
}

// warnOfUnknownRemovals tells if the signer saw packages leave that the base never listed. That
// happens in a new repository, with --supersede, and if two runs ask for a signature at the same time.
// A decision leaves out a file that was removed once before, so the count can be too low.
func (c *Client) warnOfUnknownRemovals(path string, format *indexformat.Format, base map[attest.Key]string) {
	bundle, _, err := readEvidence(format.EvidencePath(path))
	if err != nil {
		return
	}
	decision, err := attest.ParseIndexDecision(bundle.Decision.Envelope.Payload)
	if err != nil {
		return
	}
	unknown := map[attest.Key]bool{}
	for _, removed := range decision.Removed {
		if _, known := base[removed.File]; !known {
			unknown[removed.File] = true
		}
	}
	if len(unknown) > 0 {
		c.Progress.Warnf("the new index lacks at least %s that another run had added; publish the packages of that run again if clients need them",
			words.Count(len(unknown), "package"))
	}
}

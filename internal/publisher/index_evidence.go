package publisher

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/publisher/evidencedir"
)

// withEvidenceWriter calls sign with a writer for the evidence directory of the repository
// at root. It first updates the withdrawals and policies there, because clients need them
// even if the index is delayed or refused. At the end it warns about indexes that a restore
// from backup has lost.
func (c *Client) withEvidenceWriter(ctx context.Context, root, suite string, sign func(context.Context, *evidencedir.Writer) (*IndexResult, error)) (*IndexResult, error) {
	writer := c.newEvidenceWriter(root)
	defer writer.WarnOfLostIndexes()
	return c.refreshAndSign(ctx, writer, suite, sign)
}

func (c *Client) newEvidenceWriter(root string) *evidencedir.Writer {
	return &evidencedir.Writer{Root: root, Conn: c.Conn, Trust: c.Trust, Deadline: c.Deadline, Progress: c.Progress, Invocation: c.Invocation}
}

// refreshAndSign is like [Client.withEvidenceWriter], but uses the given writer and does
// not warn about lost indexes.
func (c *Client) refreshAndSign(ctx context.Context, writer *evidencedir.Writer, suite string, sign func(context.Context, *evidencedir.Writer) (*IndexResult, error)) (*IndexResult, error) {
	// After a change of policy, inclusion proofs are unavailable until the log has
	// published that policy. Do not wait for that here: the index request waits for it, and
	// reports the reason.
	writer.Prove = c.prover(time.Now()).WithProof
	if err := writer.Refresh(ctx, suite); err != nil && !errors.Is(err, ErrPending) {
		return nil, AdviseRetry(err)
	}
	writer.Prove = c.prover(c.Deadline).WithProof
	result, err := sign(ctx, writer)
	// The refusal may be due to a withdrawal or policy that arrived after the refresh
	// above.
	if errors.Is(err, ErrRefused) && ctx.Err() == nil {
		if err := writer.RefreshAndWarn(ctx, suite); err != nil {
			c.Progress.Warnf("%v", err)
		}
	}
	return result, err
}

// prover returns a client for [Client.WithProof], which adds the log's inclusion proof to
// evidence. The client waits until deadline. It has no Trust, so it requests proofs that
// the policy's witnesses have cosigned, and not witnesses that the publisher has chosen.
func (c *Client) prover(deadline time.Time) *Client {
	return &Client{Conn: c.Conn, Deadline: deadline, Progress: c.Progress}
}

// serveEvidence writes bundle, the evidence of the signed index, and the evidence of its
// packages into the repository.
func (q *indexRequest) serveEvidence(ctx context.Context, bundle []byte) error {
	x := q.index
	packages, err := x.digests()
	if err != nil {
		return err
	}
	signed := evidencedir.Index{Suite: q.indexName.Suite, Name: q.indexName.Index, SHA256: x.files[0].SHA256, Evidence: bundle, Packages: packages, Entries: x.Packages}
	return AdviseRetry(q.evidenceWriter.Add(ctx, signed))
}

// repairEvidenceAhead repairs the file modes of the packages' evidence, which
// [indexRequest.serveEvidence] would otherwise do. It needs no signature, so it can run
// while the signer works.
func (q *indexRequest) repairEvidenceAhead() {
	packages, _ := q.index.digests() // serveEvidence reports this error.
	q.evidenceWriter.RepairModes(q.indexName.Suite, packages)
}

// servePublished calls serveEvidence for an index that is already signed, with the evidence
// that is stored beside it.
func (q *indexRequest) servePublished(ctx context.Context) error {
	bundle, err := userfile.ReadFile(q.index.format.EvidencePath(q.index.path), evidence.MaxBundle)
	if err != nil {
		return err
	}
	return q.serveEvidence(ctx, bundle)
}

// defaultRoot returns the directory at the base URL of the index's repository. This is the directory that
// contains dists or repodata or, for a flat repository or a database, the directory that contains the index file.
func (x *Index) defaultRoot() (string, error) {
	indexDir, err := filepath.Abs(filepath.Dir(x.path))
	if err != nil {
		return "", err
	}
	// An rpm index is ROOT/repodata/repomd.xml.
	if x.format.SignerReadsPackages {
		return filepath.Dir(indexDir), nil
	}
	// An apt Release file is somewhere below ROOT/dists, unless the repository is flat.
	for dir := filepath.Dir(indexDir); !x.format.SelfContained && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if filepath.Base(dir) == "dists" {
			return filepath.Dir(dir), nil
		}
	}
	return indexDir, nil
}

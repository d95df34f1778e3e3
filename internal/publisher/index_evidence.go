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

// withEvidenceWriter calls sign with a writer that puts evidence into the repository at root. Withdrawals and
// policies get there first, because the index may have to wait, or be refused for them.
func (c *Client) withEvidenceWriter(ctx context.Context, root, suite string, sign func(context.Context, *evidencedir.Writer) (*IndexResult, error)) (*IndexResult, error) {
	served := c.newEvidenceWriter(root)
	defer served.WarnOfLostIndexes()
	return c.refreshAndSign(ctx, served, suite, sign)
}

func (c *Client) newEvidenceWriter(root string) *evidencedir.Writer {
	return &evidencedir.Writer{Root: root, Conn: c.Conn, Trust: c.Trust, Deadline: c.Deadline, Progress: c.Progress, Invocation: c.Invocation}
}

// refreshAndSign is like [Client.withEvidenceWriter], but does not warn of the indexes that are left to publish after a restore.
func (c *Client) refreshAndSign(ctx context.Context, served *evidencedir.Writer, suite string, sign func(context.Context, *evidencedir.Writer) (*IndexResult, error)) (*IndexResult, error) {
	// Until the log has published a new policy, there are no proofs. The index waits for that, and says why.
	served.Prove = c.prover(time.Now()).WithProof
	if err := served.Refresh(ctx, suite); err != nil && !errors.Is(err, ErrPending) {
		return nil, AdviseRetry(err)
	}
	served.Prove = c.prover(c.Deadline).WithProof
	result, err := sign(ctx, served)
	if errors.Is(err, ErrRefused) && ctx.Err() == nil { // the reason may be newer than the request
		if err := served.RefreshAndWarn(ctx, suite); err != nil {
			c.Progress.Warnf("%v", err)
		}
	}
	return result, err
}

// prover returns a client that waits for proofs by the witnesses of the policy, not by our own.
func (c *Client) prover(deadline time.Time) *Client {
	return &Client{Conn: c.Conn, Deadline: deadline, Progress: c.Progress}
}

// serveEvidence puts the evidence of a signed index and of its packages into the repository.
func (q *indexRequest) serveEvidence(ctx context.Context, bundle []byte) error {
	x := q.index
	packages, err := x.digests()
	if err != nil {
		return err
	}
	signed := evidencedir.Index{Suite: q.indexName.Suite, Name: q.indexName.Index, SHA256: x.files[0].SHA256, Evidence: bundle, Packages: packages, Entries: x.Packages}
	return AdviseRetry(q.evidenceWriter.Add(ctx, signed))
}

// repairEvidenceAhead does the part of [indexRequest.serveEvidence] that examines the evidence of every package. It
// needs no signature, so it can run while the signer works.
func (q *indexRequest) repairEvidenceAhead() {
	packages, _ := q.index.digests() // serve reports this error.
	q.evidenceWriter.RepairModes(q.indexName.Suite, packages)
}

// servePublished completes the evidence of an index that needs no new signature.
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
	own, err := filepath.Abs(filepath.Dir(x.path))
	if err != nil {
		return "", err
	}
	if x.format.SignerReadsPackages {
		return filepath.Dir(own), nil
	}
	if inCopyOfOldHook(x.path) {
		return filepath.Join(own, "..", ".."), nil
	}
	for dir := filepath.Dir(own); !x.format.SelfContained && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if filepath.Base(dir) == "dists" {
			return filepath.Dir(dir), nil
		}
	}
	return own, nil
}

package signindex

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencedir"
)

// OpenEvidence returns a writer for the evidence directory of the repository at root. It first
// updates the withdrawals and policies there, because clients need them even if the index is
// delayed or refused. fetch is for [evidencedir.Writer.Fetch]. Call [CloseEvidence] at the end.
func OpenEvidence(ctx context.Context, c *publisher.Client, root, suite string, fetch func(context.Context, []string) error) (*evidencedir.Writer, error) {
	writer := &evidencedir.Writer{Root: root, Fetch: fetch, Conn: c.Conn, Trust: c.Trust, Deadline: c.Deadline, Progress: c.Progress, Invocation: c.Invocation}
	// After a change of policy, inclusion proofs are unavailable until the log has
	// published that policy. Do not wait for that here: the index request waits for it, and
	// reports the reason.
	writer.Prove = c.Prover(time.Now()).WithProof
	if err := writer.Refresh(ctx, suite); err != nil && !errors.Is(err, publisher.ErrPending) {
		return nil, publisher.AdviseRetry(err)
	}
	writer.Prove = c.Prover(c.Deadline).WithProof
	return writer, nil
}

// CloseEvidence ends the use of a writer from [OpenEvidence]. outcome is the error with which
// the work has ended, or nil. It warns about indexes that a restore from backup has lost.
func CloseEvidence(ctx context.Context, writer *evidencedir.Writer, suite string, outcome error) {
	// The refusal may be due to a withdrawal or policy that has arrived meanwhile.
	if errors.Is(outcome, publisher.ErrRefused) && ctx.Err() == nil {
		if err := writer.RefreshAndWarn(ctx, suite); err != nil {
			writer.Progress.Warnf("%v", err)
		}
	}
	writer.WarnOfLostIndexes()
}

// serveEvidence writes bundle, the evidence of the signed index, and the evidence of its
// packages into the repository.
func (q *Request) serveEvidence(ctx context.Context, bundle []byte) error {
	x := q.index
	packages, err := x.digests()
	if err != nil {
		return err
	}
	signed := evidencedir.Index{Suite: q.IndexName.Suite, Name: q.IndexName.Index, SHA256: x.files[0].SHA256, Evidence: bundle, Packages: packages, Entries: x.Packages}
	return publisher.AdviseRetry(q.EvidenceWriter.Add(ctx, signed))
}

// repairEvidenceAhead repairs the file modes of the packages' evidence, which
// [Request.serveEvidence] would otherwise do. It needs no signature, so it can run
// while the signer works.
func (q *Request) repairEvidenceAhead() {
	packages, _ := q.index.digests() // serveEvidence reports this error.
	q.EvidenceWriter.RepairModes(q.IndexName.Suite, packages)
}

// ServePublished calls serveEvidence for an index that is already signed, with the evidence
// that is stored beside it.
func (q *Request) ServePublished(ctx context.Context) error {
	bundle, err := userfile.ReadFile(q.index.Format.EvidencePath(q.index.Path), evidence.MaxBundle)
	if err != nil {
		return err
	}
	return q.serveEvidence(ctx, bundle)
}

// defaultRoot returns the directory at the base URL of the index's repository. This is the directory that
// contains dists or repodata or, for a flat repository or a database, the directory that contains the index file.
func (x *Index) defaultRoot() (string, error) {
	indexDir, err := filepath.Abs(filepath.Dir(x.Path))
	if err != nil {
		return "", err
	}
	// An rpm index is ROOT/repodata/repomd.xml.
	if x.Format.SignerReadsPackages {
		return filepath.Dir(indexDir), nil
	}
	// An apt Release file is somewhere below ROOT/dists, unless the repository is flat.
	for dir := filepath.Dir(indexDir); !x.Format.SelfContained && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if filepath.Base(dir) == "dists" {
			return filepath.Dir(dir), nil
		}
	}
	return indexDir, nil
}

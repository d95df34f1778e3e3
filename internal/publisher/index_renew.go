package publisher

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// signersOf returns the fingerprints of the certificates that sign an index under the newest
// policy, unless one has expired or the signer lacks it.
func (c *Client) signersOf(n IndexName, format *indexformat.Format) []string {
	suite, err := c.Policy.Suite(n.Suite)
	if err != nil {
		return nil
	}
	var all []string
	for i, named := range suite.IndexCertificates(n.Index) {
		if i == 0 || format.SeveralSigners {
			all = append(all, named.Fingerprint)
		}
	}
	return all
}

// whyOutdated returns why the index of some evidence must be signed again, or "".
func (c *Client) whyOutdated(bundle *evidence.IndexBundle, n IndexName, format *indexformat.Format) string {
	var signers []string
	for _, data := range bundle.Certificates() {
		certificate, err := openpgp.ParseCertificate(data)
		if err != nil {
			return "its evidence is damaged"
		}
		// If it was extended since, the next evidence shows that.
		if end, ends := certificate.Expires(); ends && !time.Now().Before(end) {
			return fmt.Sprintf("certificate %s in its evidence has expired", certificate.Fingerprint())
		}
		signers = append(signers, certificate.Fingerprint())
	}
	if !slices.Equal(signers, c.signersOf(n, format)) {
		return fmt.Sprintf("it is not signed by the certificates that policy %d names", c.Policy.Serial)
	}
	known := slices.Concat(c.Trust.History, []*attest.Envelope{c.Trust.Policy}, bundle.Policies)
	newest, err := evidence.Trust{Policy: c.Policy.Envelope}.WithHistory(known)
	if err == nil {
		_, err = evidence.VerifyIndex(bundle, newest)
	}
	if err != nil {
		return fmt.Sprintf("its evidence does not verify with policy %d", c.Policy.Serial)
	}
	return ""
}

// warnOfMissingSigners tells of the certificates that the signer has left out.
func (q *indexRequest) warnOfMissingSigners(r *evidence.IndexReport) {
	if r.Policy.Digest != q.Policy.Digest {
		return
	}
	for _, fingerprint := range q.signersOf(q.indexName, q.index.format) {
		if !slices.Contains(r.Fingerprints(), fingerprint) {
			q.Progress.Warnf("%v is not signed by certificate %s, so clients that trust only this certificate refuse it. The certificate has expired "+
				"(reprosign-signer key extend), is revoked (reprosign doctor says how to replace it), or is missing in the signer's settings; "+
				"fix that, and run this command again", q.indexName, fingerprint)
		}
	}
}

// warnIfLost tells if the coordinators do not know the published index, whose evidence is at a
// path. The verdict on the next one then names the packages whose decisions were lost too.
func (c *Client) warnIfLost(ctx context.Context, path string) {
	if name, isLost := c.isLost(ctx, path); isLost {
		c.Progress.Warnf("the log does not have the published %v; if the installation was restored from a backup, later decisions are lost: "+
			"for each package that is reported as refused or uncovered, submit its source again", name)
	}
}

// isLost reports whether a restore has lost the index whose evidence is at a path, and returns its name.
func (c *Client) isLost(ctx context.Context, path string) (IndexName, bool) {
	bundle, request, err := readEvidence(path)
	if err != nil || bundle.Policies[len(bundle.Policies)-1].Digest() == c.Policy.Digest { // a restore brings a new policy
		return IndexName{}, false
	}
	_, err = c.Conn.IndexStatus(ctx, bundle.Request.Digest(), 0)
	return indexNameOf(request), bus.KindOf(err) == bus.KindNotFound
}

// earlierEvidence returns the evidence of an earlier signature on the file, nil if there is none. The
// coordinators may not know it after a restore, or know it by the request of another publisher.
func (q *indexRequest) earlierEvidence(ctx context.Context, status *bus.IndexStatus) (*evidence.IndexBundle, error) {
	if status != nil && status.State == bus.IndexSigned {
		data, err := q.Conn.IndexEvidence(ctx, q.digest)
		if err != nil {
			return nil, AdviseRetry(err)
		}
		bundle, err := evidence.ParseIndex(data)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", evidence.ErrNotVerified, err)
		}
		return bundle, nil
	}
	bundle, request, err := readEvidence(q.index.format.EvidencePath(q.index.path))
	if err != nil || request.File.SHA256 != q.index.files[0].SHA256 || indexNameOf(request) != q.indexName {
		return nil, nil //nolint:nilerr // There is no evidence, or it belongs to another file.
	}
	return bundle, nil
}

// reasonNeverSigned is the reason to renew a file that keeps a decision on which nothing is signed any more.
const reasonNeverSigned = "the policy changed between its decision and its signature"

// renewalReason returns why the file must be replaced to get a current signature, or "".
func (q *indexRequest) renewalReason(ctx context.Context) (string, error) {
	status, err := q.status(ctx)
	if err != nil {
		return "", err
	}
	if status != nil && status.State == bus.IndexRefused && status.LogIndex != nil && reason.OfError(refusalOf(status)) == bus.CodeLaterDate {
		return reasonNeverSigned, nil
	}
	bundle, err := q.earlierEvidence(ctx, status)
	if err != nil || bundle == nil {
		return "", err
	}
	return q.whyOutdated(bundle, q.indexName, q.index.format), nil
}

// renewIfNeeded returns the request itself or, if the file needs renewal, the request for the file that
// replaces it.
func (q *indexRequest) renewIfNeeded(ctx context.Context) (*indexRequest, error) {
	why, err := q.renewalReason(ctx)
	if err != nil || why == "" {
		return q, err
	}
	x := *q.index
	if x.parsed, err = x.parsed.Renewed(); err != nil {
		return nil, refusedf("%s must be signed again, because %s: %w", x.path, why, err)
	}
	x.renewedBecause = why
	x.files = slices.Clone(x.files)
	x.files[0] = File{RepositoryFile: repositoryFile(x.parsed.Content), Path: x.path, content: x.parsed.Content}
	return q.forFile(&x)
}

// checkRenewable refuses to go on with next if others were signed after the file that it replaces:
// an old index must not come back with other bytes.
func (q *indexRequest) checkRenewable(ctx context.Context, next *indexRequest) error {
	if next.index.renewedBecause == reasonNeverSigned {
		return nil
	}
	status, err := next.status(ctx)
	if err != nil || status != nil && status.State != bus.IndexRefused { // an interrupted run has checked it
		return err
	}
	verdict, err := q.check(ctx)
	if verdict != nil && errors.Is(err, ErrRefused) {
		return nil // the request gets the same verdict on the packages, and may wait for them
	}
	return err
}

// renewedFiles returns what must be written to replace a renewed index at its paths. Links stay.
func (x *Index) renewedFiles(paths []string) ([]durable.File, error) {
	if x.renewedBecause == "" {
		return nil, nil
	}
	var files []durable.File
	for _, path := range paths {
		f, err := replacementFile(path, x.parsed.Content)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(files, func(other durable.File) bool { return other.Path == f.Path }) {
			files = append(files, f)
		}
	}
	return files, nil
}

// replacementFile returns the file that a path leads to, with its mode and other content.
func replacementFile(path string, data []byte) (f durable.File, err error) {
	if path, err = filepath.Abs(path); err != nil {
		return f, err
	}
	path, err = filepath.EvalSymlinks(path)
	return durable.File{Path: path, Data: data, Mode: userfile.Mode, Preserve: true}, err
}

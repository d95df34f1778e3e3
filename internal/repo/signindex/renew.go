package signindex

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
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// signersOf returns the fingerprints of the certificates that should sign the index n under
// the newest policy. The signer leaves out a certificate that has expired or that it does
// not have.
func signersOf(c *publisher.Client, n Name, format *indexformat.Format) []string {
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

// WhyOutdated returns the reason why the index with the evidence bundle must be renewed, or
// "" if its signature is still current. To renew an index is to rewrite it with the same
// packages but different bytes, and have that file signed.
func WhyOutdated(c *publisher.Client, bundle *evidence.IndexBundle, n Name, format *indexformat.Format) string {
	var signers []string
	for _, data := range bundle.Certificates() {
		certificate, err := openpgp.ParseCertificate(data)
		if err != nil {
			return "its evidence is damaged"
		}
		// The certificate may have been extended since. The evidence of the renewed index
		// will then show that.
		if end, ends := certificate.Expires(); ends && !time.Now().Before(end) {
			return fmt.Sprintf("certificate %s in its evidence has expired", certificate.Fingerprint())
		}
		signers = append(signers, certificate.Fingerprint())
	}
	if !slices.Equal(signers, signersOf(c, n, format)) {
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

// warnOfMissingSigners warns about each certificate that should sign the index (see
// [signersOf]), but has not signed it according to r. It does nothing if r was
// decided under another policy.
func (q *Request) warnOfMissingSigners(r *evidence.IndexReport) {
	if r.Policy.Digest != q.Policy.Digest {
		return
	}
	for _, fingerprint := range signersOf(q.Client, q.IndexName, q.index.Format) {
		if !slices.Contains(r.Fingerprints(), fingerprint) {
			q.Progress.Warnf("%v is not signed by certificate %s, so clients that trust only this certificate refuse it. The certificate has expired "+
				"(reprosign-signer key extend), is revoked (reprosign doctor says how to replace it), or is missing in the signer's settings; "+
				"fix that, and run this command again", q.IndexName, fingerprint)
		}
	}
}

// warnIfLost warns if the coordinators no longer know the published index whose evidence is at
// path, as after a restore from backup.
func warnIfLost(ctx context.Context, c *publisher.Client, path string) {
	bundle, request, err := ReadEvidence(path)
	// A restore that loses decisions installs a new policy, so evidence with the current
	// policy is not lost.
	if err != nil || bundle.Policies[len(bundle.Policies)-1].Digest() == c.Policy.Digest {
		return
	}
	if _, err := c.Conn.IndexStatus(ctx, bundle.Request.Digest(), 0); bus.KindOf(err) == bus.KindNotFound {
		WarnOfLost(c.Progress, NameOf(request))
	}
}

// WarnOfLost warns that a restore from backup has lost the published index n. The signer's
// verdict on the next index then names the packages whose decisions were lost too.
func WarnOfLost(progress publisher.Progress, n Name) {
	progress.Warnf("the log does not have the published %v, as when the server was restored from a backup; "+
		"if a package is now reported as refused or uncovered, submit its source again", n)
}

// earlierEvidence returns the evidence of an earlier signature on the index file, or nil if
// there is none. status is the status of the request, or nil. If the request is not signed,
// earlierEvidence reads the evidence beside the file: the coordinators may have lost the
// signature in a restore, or know it under another publisher's request.
func (q *Request) earlierEvidence(ctx context.Context, status *bus.IndexStatus) (*evidence.IndexBundle, error) {
	if status != nil && status.State == bus.IndexSigned {
		data, err := q.Conn.IndexEvidence(ctx, q.Digest)
		if err != nil {
			return nil, publisher.AdviseRetry(err)
		}
		bundle, err := evidence.ParseIndex(data)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", evidence.ErrNotVerified, err)
		}
		return bundle, nil
	}
	bundle, request, err := ReadEvidence(q.index.Format.EvidencePath(q.index.Path))
	if err != nil || request.File.SHA256 != q.index.files[0].SHA256 || NameOf(request) != q.IndexName {
		return nil, nil //nolint:nilerr // There is no evidence, or it belongs to another file.
	}
	return bundle, nil
}

// reasonNeverSigned is the reason for renewing a file whose decision is in the log, but can
// no longer be signed.
const reasonNeverSigned = "the policy changed between its decision and its signature"

// renewalReason returns the reason why the index file must be renewed to get a current
// signature, or "" if it need not be.
func (q *Request) renewalReason(ctx context.Context) (string, error) {
	status, err := q.status(ctx)
	if err != nil {
		return "", err
	}
	// The request was refused after its decision was logged, and the signer asks for a file
	// with a later date.
	if status != nil && status.State == bus.IndexRefused && status.LogIndex != nil && reason.OfError(refusalOf(status)) == bus.CodeLaterDate {
		return reasonNeverSigned, nil
	}
	bundle, err := q.earlierEvidence(ctx, status)
	if err != nil || bundle == nil {
		return "", err
	}
	return WhyOutdated(q.Client, bundle, q.IndexName, q.index.Format), nil
}

// renewIfNeeded returns q or, if the index file must be renewed, the request for its
// replacement. A renewed file lists the same packages with different bytes, which is
// necessary because a certificate signs the same bytes only once. Nothing is written to
// disk here.
func (q *Request) renewIfNeeded(ctx context.Context) (*Request, error) {
	why, err := q.renewalReason(ctx)
	if err != nil || why == "" {
		return q, err
	}
	x := *q.index
	if x.Parsed, err = x.Parsed.Renewed(); err != nil {
		return nil, publisher.Refusedf("%s must be signed again, because %s: %w", x.Path, why, err)
	}
	x.renewedBecause = why
	x.files = slices.Clone(x.files)
	x.files[0] = publisher.File{RepositoryFile: publisher.RepositoryFile(x.Parsed.Content), Path: x.Path, Content: x.Parsed.Content}
	return q.forFile(&x)
}

// checkRenewable returns an error if next, the renewal of q, must not be requested, for
// example because a later index was signed after q's file. Renewal must not bring an old
// index back.
func (q *Request) checkRenewable(ctx context.Context, next *Request) error {
	if next.index.renewedBecause == reasonNeverSigned {
		return nil
	}
	status, err := next.status(ctx)
	// An interrupted run has already checked next.
	if err != nil || status != nil && status.State != bus.IndexRefused {
		return err
	}
	// Have the signer check the old file. A refusal without a verdict concerns the file
	// itself and not its packages, and is returned.
	verdict, err := q.Check(ctx)
	if verdict != nil && errors.Is(err, publisher.ErrRefused) {
		return nil // next gets the same verdict on the packages, and may wait for them.
	}
	return err
}

// renewedFiles returns the files to write so that all paths have the renewed index, or nil
// if x was not renewed. For a symlink it returns the target, so that the symlink is kept.
func (x *Index) renewedFiles(paths []string) ([]durable.File, error) {
	if x.renewedBecause == "" {
		return nil, nil
	}
	var files []durable.File
	for _, path := range paths {
		f, err := replacementFile(path, x.Parsed.Content)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(files, func(other durable.File) bool { return other.Path == f.Path }) {
			files = append(files, f)
		}
	}
	return files, nil
}

// replacementFile returns a file that replaces the content at path with data. It resolves
// symlinks, and preserves the mode of the existing file.
func replacementFile(path string, data []byte) (f durable.File, err error) {
	if path, err = filepath.Abs(path); err != nil {
		return f, err
	}
	path, err = filepath.EvalSymlinks(path)
	return durable.File{Path: path, Data: data, Mode: userfile.Mode, Preserve: true}, err
}

package approve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Signing holds the options of [Sign].
type Signing struct {
	File string // required unless the approval is about a tag
	Dir  string // where the repository of a tag is looked for, and its evidence is written

	// Force replaces a signature or evidence that was not made by approval.
	Force bool
	// Timeout limits the wait for the signature. It begins when the file has been read.
	Timeout time.Duration
}

// Signed is a signature that was verified and written.
type Signed struct {
	// Report is the result of verifying the evidence. It is about an earlier approval if
	// the certificate had signed the same bytes already.
	Report  *evidence.ApprovedReport
	Written []string // paths of the files written
}

// Sign gets a file or Git tag signed because enough people have approved it, without a
// rebuild. It submits their approval a, waits for the signature, and verifies and writes
// the evidence. For a file, it writes the signature beside the file. For a tag, it creates
// the signed tag. The client c must have its trusted policies and the newest policy, but
// needs no key.
func Sign(ctx context.Context, c *publisher.Client, a *Approval, s Signing) (*Signed, error) {
	// s.File must be set for a file, and empty for a tag.
	if err := a.checkCopy(s.File); err != nil {
		return nil, err
	}
	q := &request{Client: c, approval: a, id: a.Envelope.Digest(), Signing: s}
	if err := q.precheck(ctx); err != nil {
		return nil, err
	}
	if a.Kind == attest.ApprovedTag {
		return q.signTag(ctx)
	}
	return q.signFile(ctx)
}

// request is one call of [Sign].
type request struct {
	*publisher.Client
	Signing

	approval *Approval
	id       attest.Digest // the approval's digest, by which the coordinator knows it
}

// precheck checks a new approval against the policy, so that a refusal comes before a large
// file is read. It skips an approval that the coordinator already knows, because that may
// already be signed, and its signature then stays available under any later policy.
func (q *request) precheck(ctx context.Context) error {
	// The wait of 0 returns the status at once.
	_, err := q.Conn.ApprovedStatus(ctx, q.id, 0)
	// err is nil if the coordinator knows the approval, and precheck then returns nil.
	if bus.KindOf(err) != bus.KindNotFound {
		return publisher.AdviseRetry(err)
	}
	_, err = q.Policy.Approve(q.approval.Envelope, attest.At(time.Now()))
	// If the approval or the policy is not valid yet, this machine's clock may be behind.
	// Only the signer's clock counts.
	if err == nil || errors.Is(err, policy.ErrApprovalEarly) || errors.Is(err, policy.ErrNotInForce) {
		return nil
	}
	return q.approval.refusal(err)
}

func (q *request) signFile(ctx context.Context) (*Signed, error) {
	if userfile.IsPiped(q.File) {
		return nil, failure.Usagef("no signature can be written beside %s; name a file", q.File)
	}
	f, err := openFile(q.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	out := outputs{signature: q.File + verify.ArmoredEnding, evidence: verify.ApprovedEvidenceOf(q.File), force: q.Force}
	if err := out.check(); err != nil {
		return nil, err
	}
	// Hash the file, and compare its size and digests with the approval. The nil skips the
	// inspection of the content, which the approvers' commands have made.
	state, err := f.compare(ctx, q.approval, nil, q.Progress)
	if err != nil {
		return nil, err
	}
	e, err := q.obtain(ctx, state)
	if err != nil {
		return nil, err
	}
	// Before anything is written, check that the evidence fits the file's content and name,
	// and that the file has not changed during the wait.
	if _, err := e.report.CheckState(state); err != nil {
		return nil, err
	}
	if err := q.checkName(e.report); err != nil {
		return nil, err
	}
	if err := f.checkUnchanged(os.Stat(q.File)); err != nil {
		return nil, err
	}
	if err := out.write(ctx, e.data, openpgp.Armor(e.signature)); err != nil {
		return nil, err
	}
	return &Signed{e.report, []string{out.signature, out.evidence}}, nil
}

// checkName refuses a file that users could not verify, because the evidence has another name for it.
func (q *request) checkName(r *evidence.ApprovedReport) error {
	name := r.Approval.Name
	if filepath.Base(q.File) == name {
		return nil
	}
	err := failure.Newf(failure.Refused, "the bytes of %s are signed under the name %s, and verify accepts no other; nothing was written", q.File, name)
	err = failure.Advise(err, "rename the file to %s, and run the command again", name)
	if name != q.approval.Name {
		err = failure.Advise(err, "approval %v came first, and a certificate signs the same bytes only once; a second name requires other content", r.ID)
	}
	return err
}

func (q *request) signTag(ctx context.Context) (*Signed, error) {
	repository, err := gitsource.OpenLocal(ctx, q.Dir)
	if err != nil {
		return nil, err
	}
	if _, _, err := q.approval.checkTag(ctx, repository); err != nil {
		return nil, err
	}
	out := outputs{evidence: filepath.Join(q.Dir, verify.TagEvidence(q.approval.Name)), force: q.Force}
	if err := out.check(); err != nil {
		return nil, err
	}
	e, err := q.obtain(ctx, nil)
	if err != nil {
		return nil, err
	}
	// Create the tag first. If that fails, the evidence of an existing tag must not be
	// overwritten.
	if err := q.approval.createTag(ctx, repository, e.report.Tag()); err != nil {
		return nil, err
	}
	if err := out.write(ctx, e.data, nil); err != nil {
		return nil, err
	}
	return &Signed{e.report, []string{out.evidence}}, nil
}

// verifiedEvidence is evidence that this program has verified.
type verifiedEvidence struct {
	data      []byte
	signature []byte
	report    *evidence.ApprovedReport
}

// obtain delivers the approval, waits for the signature, and verifies its evidence. state
// is the file's unfinished SHA-512 hash, from which the signer computes the signature
// without having the file. It is nil for a tag.
func (q *request) obtain(ctx context.Context, state attest.State) (e verifiedEvidence, err error) {
	q.SetTimeout(q.Timeout) // This sets q.Deadline.
	err = q.Conn.SubmitApproved(ctx, bus.ApprovedSubmission{Approval: q.approval.Envelope, State: state})
	if publisher.IsRefusal(err) {
		return e, q.refused(err)
	}
	if err == nil {
		err = q.await(ctx)
	}
	if err == nil {
		e.data, err = q.Conn.ApprovedEvidence(ctx, q.id)
	}
	if err != nil {
		return e, publisher.AdviseRetry(err)
	}
	if e.data == nil { // for example, it was withdrawn a moment ago
		return e, failure.Advise(errors.New("the coordinator reported a signature, but has no evidence"), "run the command again")
	}
	// Evidence from an older policy may need a proof that its decision was logged before
	// that policy ended. WithProof then adds the proof, and verifies again.
	e.data, err = q.WithProof(ctx, e.data, func(data []byte) error {
		b, err := evidence.ParseApproved(data)
		if err != nil {
			return fmt.Errorf("%w: %w", evidence.ErrNotVerified, err)
		}
		e.signature = b.Signature
		e.report, err = evidence.VerifyApproved(b, q.Trust)
		return err
	})
	if err != nil {
		return e, err
	}
	if err := q.checkEvidenceMatches(e.report); err != nil {
		return e, err
	}
	e.data, err = q.evidenceForUsers(ctx, e)
	return e, err
}

// evidenceForUsers returns the evidence to write. If the signature was made under an
// earlier policy, it adds the proof that the newest trust file may require.
func (q *request) evidenceForUsers(ctx context.Context, e verifiedEvidence) ([]byte, error) {
	if e.report.Policy.Digest == q.Policy.Digest {
		return e.data, nil
	}
	newest, err := q.NewestTrust(ctx)
	if err != nil {
		return nil, err
	}
	return newest.AddProof(ctx, "the "+q.approval.Subject(), e.data)
}

// await waits until the approval is signed or refused, or until q.Deadline. It returns nil
// only if it is signed.
func (q *request) await(ctx context.Context) error {
	waitCtx, cancel := context.WithDeadline(ctx, q.Deadline)
	defer cancel()
	status, err := q.Conn.AwaitApproved(waitCtx, q.id)
	if err != nil && waitCtx.Err() != nil && ctx.Err() == nil {
		// The deadline has passed. Fetch the reason for the delay.
		status, err = q.Conn.ApprovedStatus(ctx, q.id, 0)
	}
	switch {
	case ctx.Err() != nil:
		return failure.Advise(context.Cause(ctx), "the %s may still be signed; run the command again to continue", q.approval.Subject())
	case err != nil || status.State == bus.ApprovedSigned:
		return err
	case status.State == bus.ApprovedWaiting:
		return publisher.Pendingf("%s: %s", q.approval.Subject(), status.Reason)
	}
	return q.refused(errors.New(status.Reason))
}

// refused returns the error for cause, a refusal by the coordinator or the signer.
func (q *request) refused(cause error) error {
	return q.approval.refusal(errors.New(reason.TrimRelayPrefix(cause.Error())))
}

// checkEvidenceMatches returns an error if the verified evidence r is not about the
// approved content. It accepts the evidence of an earlier approval of the same bytes. If
// that approval is for another suite, its certificate must also sign for this suite.
func (q *request) checkEvidenceMatches(r *evidence.ApprovedReport) error {
	a := q.approval
	signed := r.Approval
	if signed.Kind != a.Kind || signed.Size != a.Size || signed.SHA256 != a.SHA256 || signed.SHA512 != a.SHA512 {
		return fmt.Errorf("%w: the evidence is about the %s with the SHA-256 %v", evidence.ErrNotVerified, signed.Subject(), signed.SHA256)
	}
	if signed.Suite == a.Suite {
		return nil
	}
	suite, err := q.Policy.Suite(a.Suite)
	if err == nil {
		err = suite.MaySignApproved(r.Decision.Certificate)
	}
	if err != nil {
		return fmt.Errorf("%w: the evidence is about the suite %s: %w", evidence.ErrNotVerified, signed.Suite, err)
	}
	return nil
}

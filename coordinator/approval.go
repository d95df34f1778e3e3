package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// ApprovedJob is a leased approval: a statement in which several people permit signing a
// file or a Git tag that nobody rebuilt. It needs the signer's decision or, once that
// decision is in the published log, the signature.
type ApprovedJob struct {
	Envelope  *attest.Envelope // the approval, as it was last delivered
	State     attest.State     // intermediate SHA-512 state, with which the signer signs a file without reading it
	Fence     int64            // the lease's fencing token
	Attempts  int              // how often this step was leased, this time included
	Decision  attest.Digest    // zero if there is no decision yet, or it was discarded
	Decisions int              // decisions logged since the approval began to wait
	Withdrawn string           // who withdrew the file and why; empty if nobody did
}

// ApprovedDecision is a signed decision about an approval, ready to be stored.
type ApprovedDecision struct {
	Envelope *attest.Envelope
	Decision attest.ApprovedDecision
	Entry    Entry
	// Expires is when the decision's policy expires. From then on, the store refuses the
	// decision. Zero means never.
	Expires attest.Time
}

// SignedApproved holds the signature that the signer made for a logged decision about an
// approval, with its log entry and evidence bundle.
type SignedApproved struct {
	Decision    attest.Digest
	Certificate []byte // binary
	Signature   []byte
	Entry       Entry // of the signer's statement about the signature
	Evidence    []byte
}

// SubmitApproved verifies an approval of a file or a tag, and stores it to be signed.
func (c api) SubmitApproved(ctx context.Context, q bus.ApprovedSubmission) *bus.Error {
	err := c.submitApproved(ctx, q)
	if err != nil {
		c.log.WarnContext(ctx, "approval to sign not accepted", slog.Any("approval", q.Approval.Digest()), slog.Any("reason", err))
	}
	return toBusError(err)
}

func (c *Coordinator) submitApproved(ctx context.Context, q bus.ApprovedSubmission) error {
	// An approval that is already signed is accepted, even if it would no longer verify
	// under the current policy and time.
	switch known, err := c.store.ApprovedStatus(ctx, q.Approval.Digest()); {
	case err == nil && known.State == bus.ApprovedSigned:
		return nil
	case err != nil && !errors.Is(err, ErrNotFound):
		return err
	}
	a, err := c.verifyApproval(ctx, q.Approval)
	if err != nil && bus.KindOf(err) != bus.KindNotReady { // without a policy in force, the approval waits for the next one
		return err
	}
	// The approvers did not sign the hash state, and anybody can submit one, so it must be
	// checked against the approval.
	if _, err := a.State(q.State); err != nil {
		return bus.Errorf(bus.KindInvalid, "%v; use the file that was approved", err)
	}
	return c.store.RequestApproved(ctx, q.Approval, a, q.State)
}

// verifyApproval verifies e under the newest policy, and returns the approval. If the only
// problem is that the policy is not in force, it returns the approval together with an
// error of kind [bus.KindNotReady].
func (c *Coordinator) verifyApproval(ctx context.Context, e *attest.Envelope) (attest.SigningApproval, error) {
	if err := c.refreshPolicies(ctx); err != nil { // another replica may have stored a newer policy
		return attest.SigningApproval{}, err
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return attest.SigningApproval{}, err
	}
	approved, err := c.trust.Newest().Approve(e, attest.At(now))
	switch {
	case errors.Is(err, policy.ErrNotInForce):
		err = &bus.Error{Kind: bus.KindNotReady, Message: err.Error(), Code: bus.CodeNoPolicy}
	case errors.Is(err, attest.ErrMalformed):
		err = bus.Errorf(bus.KindInvalid, "%v", err)
	case err != nil:
		err = denial(err)
	}
	return approved.Approval, err
}

// ApprovedStatus returns the status of an approval. It first waits up to waitSeconds until
// the approval is signed or refused, or the reason for its wait changes.
func (c api) ApprovedStatus(ctx context.Context, approval attest.Digest, waitSeconds int) (*bus.ApprovedStatus, *bus.Error) {
	var status *bus.ApprovedStatus
	err := c.approved.await(ctx, waitSeconds, func() (waitsFor string, err error) {
		status, err = c.store.ApprovedStatus(ctx, approval)
		if errors.Is(err, ErrNotFound) {
			err = bus.Errorf(bus.KindNotFound, "approval %s was not delivered; run reprosign sign", approval.Short())
		}
		if err != nil || status.State != bus.ApprovedWaiting {
			return "", err
		}
		status.Reason = c.withDelay(status.Reason)
		return status.Reason, nil
	})
	if err != nil {
		return nil, toBusError(err)
	}
	return status, nil
}

// ApprovedEvidence returns the evidence bundle of a signed approval.
func (c api) ApprovedEvidence(ctx context.Context, approval attest.Digest) ([]byte, *bus.Error) {
	bundle, err := c.store.ApprovedEvidence(ctx, approval)
	return bundle, toBusError(err)
}

const (
	// approvedAtOnce limits concurrent approval jobs, to leave the signer capacity for
	// releases and indexes.
	approvedAtOnce = 1
	// maxApprovalDecisions limits the decisions about one approval. If the signer refuses
	// to sign with [bus.KindConflict], the coordinator requests a new decision. Each
	// decision is a log entry that monitors announce, so after this many a person must
	// investigate.
	maxApprovalDecisions = 5
)

// signApproved starts jobs for approvals that are due, up to approvedAtOnce at a time. An
// approval is a statement in which several people permit signing a file or a Git tag that
// nobody rebuilt. Its first job gets the signer's decision. Once that decision is in the
// published log, a second job gets the signature.
func (c *Coordinator) signApproved(ctx context.Context) error {
	return runDueJobs(ctx, c.approved, c.store.ClaimApproved, func(j ApprovedJob) { c.runLeased(ctx, c.approved, c.approvedJob(j)) })
}

func (c *Coordinator) approvedJob(j ApprovedJob) job {
	return job{
		id:             j.Envelope.Digest(),
		attempts:       j.Attempts,
		mayDecideAgain: j.Decisions < maxApprovalDecisions,
		step:           func(ctx context.Context) error { return c.approvedStep(ctx, j) },
		retry: func(ctx context.Context, reason string, at time.Time, redecide bool) error {
			return c.store.RetryApproved(ctx, j, reason, at, redecide)
		},
		refuse: func(ctx context.Context, why error) error {
			c.metrics.approved.WithLabelValues(bus.ApprovedRefused).Inc()
			return c.store.RefuseApproved(ctx, j, toBusError(why).Message)
		},
	}
}

func (c *Coordinator) approvedStep(ctx context.Context, j ApprovedJob) error {
	switch {
	case j.Withdrawn != "": // the signer sees a withdrawal only once the log has published it
		return bus.Errorf(bus.KindDenied, "%s", j.Withdrawn)
	case j.Decision.IsZero():
		return c.decideApproved(ctx, j)
	default:
		// The approval is not verified again here, because the signer may have signed
		// before the approval expired.
		return c.finishApproved(ctx, j, j.Decision)
	}
}

// decideApproved requests a decision from the signer, verifies that it is about j's
// approval and follows the policy, and stores it. If the signer has already signed the same
// bytes, that signature is reused instead.
func (c *Coordinator) decideApproved(ctx context.Context, j ApprovedJob) error {
	if _, err := c.verifyApproval(ctx, j.Envelope); err != nil {
		return err
	}
	reply, err := c.callSigner(ctx, "the approval", signTimeout, func(ctx context.Context) (bus.SignReply, error) {
		return c.signer.DecideApproved(ctx, j.Envelope, j.State)
	})
	switch {
	case err != nil:
		return err
	// Signed is the digest of an earlier decision under which the same bytes were signed.
	case reply.Approved != nil && !reply.Approved.Signed.IsZero():
		return c.shareApproved(ctx, j, reply.Approved.Signed)
	case reply.Approved == nil || reply.Approved.Decision == nil:
		return errors.New("signer answered without a decision about the approval")
	}
	sealed := reply.Approved.Decision
	d, version, err := c.readApprovedDecision(ctx, sealed)
	if err != nil {
		return err
	}
	if d.Approval.Digest() != j.Envelope.Digest() {
		return fmt.Errorf("signer decided about approval %s, was asked about another", d.Approval.Digest().Short())
	}
	if _, err := policy.FollowsApproval(version, d); err != nil {
		return denial(fmt.Errorf("the signer's decision does not follow policy %d: %w", version.Serial, err))
	}
	logged, err := c.decisionEntry(ctx, sealed, version, d.Signer, d.Decided)
	if err != nil {
		return err
	}
	err = c.store.DecideApproved(ctx, j, ApprovedDecision{sealed, d, logged, version.Expires})
	if errors.Is(err, ErrSuperseded) { // the signer is asked again, and decides under the next policy
		return bus.Errorf(bus.KindNotReady, "policy %d ended while the approval was decided", version.Serial)
	}
	if err == nil {
		c.log.InfoContext(ctx, "approval decided", slog.Any("approval", j.Envelope.Digest()), slog.Any("approvers", d.Approvers))
	}
	return err
}

// readApprovedDecision verifies the signature of the decision e under the policy that e
// names. It returns the decision and that policy.
func (c *Coordinator) readApprovedDecision(ctx context.Context, e *attest.Envelope) (d attest.ApprovedDecision, version *policy.Version, err error) {
	if d, err = attest.ParseApprovedDecision(e.Payload); err != nil {
		return d, nil, err
	}
	if version, err = c.policyOfDecision(ctx, d.Policy, d.PolicySerial); err != nil {
		return d, nil, err
	}
	d, err = attest.OpenApprovedDecision(e, version.SignerKey)
	return d, version, err
}

// shareApproved completes j with the signature that was made for an earlier decision about
// the same bytes.
func (c *Coordinator) shareApproved(ctx context.Context, j ApprovedJob, decision attest.Digest) error {
	err := c.store.ShareApproved(ctx, j.Envelope.Digest(), decision)
	if errors.Is(err, ErrNotFound) { // the signer's reply with that signature was lost
		return c.finishApproved(ctx, j, decision)
	}
	return err
}

// provenApproved is a logged decision about an approval, with its policy.
type provenApproved struct {
	evidence.Logged

	// under is the policy under which the decision was made.
	under *policy.Version
}

// proveApproved loads decision, checks that it is about the same bytes as approval, and
// returns it with its inclusion proof.
func (c *Coordinator) proveApproved(ctx context.Context, approval *attest.Envelope, decision attest.Digest) (p provenApproved, err error) {
	a, err := attest.ParseSigningApproval(approval.Payload)
	if err != nil {
		return p, err
	}
	sealed, index, err := c.store.ApprovedDecision(ctx, decision)
	if errors.Is(err, ErrNotFound) {
		return p, bus.Errorf(bus.KindDenied, "the signer has signed %s on decision %s, which is not in this log; "+
			"if a backup was restored, use the signature and the evidence from before", a.Subject(), decision.Short())
	}
	if err != nil {
		return p, err
	}
	d, version, err := c.readApprovedDecision(ctx, sealed)
	if err != nil {
		return p, err
	}
	if d.Approved().SHA512 != a.SHA512 {
		return p, fmt.Errorf("signer names the decision at log entry %d, which is about other bytes", index)
	}
	proof, err := c.proveDecision(ctx, index, version)
	return provenApproved{evidence.Logged{Envelope: sealed, Proof: proof}, version}, err
}

// finishApproved requests the signature for a logged decision, and stores it with its
// evidence. It retries the write while the database is unavailable, because giving up would
// make the HSM sign a second time.
func (c *Coordinator) finishApproved(ctx context.Context, j ApprovedJob, decision attest.Digest) error {
	p, err := c.proveApproved(ctx, j.Envelope, decision)
	if err != nil {
		return err
	}
	reply, err := c.callSigner(ctx, "the approval", signTimeout, func(ctx context.Context) (bus.SignReply, error) {
		return c.signer.SignApproved(ctx, p.Envelope, j.State)
	})
	if err != nil {
		return err
	}
	// reply.Made is the signer's statement that it has made the signature.
	if reply.Made == nil || len(reply.Signatures) != 1 {
		return errors.New("signer answered without exactly one signature and its statement")
	}
	statement, err := attest.ParseApprovedSigned(reply.Made.Payload)
	if err != nil {
		return err
	}
	err = c.retryStore(ctx, func() error {
		if statement.Decision != decision { // the signature names an earlier decision about the same bytes
			if p, err = c.proveApproved(ctx, j.Envelope, statement.Decision); err != nil {
				return err
			}
		}
		signed, err := c.readSignedApproved(reply, statement, p)
		if err != nil {
			return err
		}
		return c.store.FinishApproved(ctx, j.Envelope.Digest(), signed)
	})
	if err == nil {
		c.metrics.approved.WithLabelValues(bus.ApprovedSigned).Inc()
		c.log.InfoContext(ctx, "signed by approval", slog.Any("approval", j.Envelope.Digest()), slog.Any("certificate", statement.Certificate))
	}
	return err
}

// readSignedApproved checks that statement, the parsed form of reply.Made, names the log
// entry of p and the signature in reply. It then builds the evidence bundle, which checks
// the signature's issuer, time and notations. Only a tag's signature is also verified
// cryptographically.
func (c *Coordinator) readSignedApproved(reply bus.SignReply, statement attest.ApprovedSigned, p provenApproved) (SignedApproved, error) {
	s := SignedApproved{Decision: statement.Decision, Certificate: reply.Certificate, Signature: reply.Signatures[0]}
	if statement.LogIndex != p.Proof.Index || statement.Signature != attest.SHA256(s.Signature) {
		return s, fmt.Errorf("signer's statement is not about this signature on the decision at log entry %d", p.Proof.Index)
	}
	var err error
	if _, s.Entry, err = openSigned(reply.Made, attest.OpenApprovedSigned, p.under, c.trust.Newest()); err != nil {
		return s, err
	}
	certificate, err := certificateOf(s.Certificate, statement.Certificate)
	if err != nil {
		return s, err
	}
	bundle, err := evidence.BuildApproved(evidence.ApprovedParts{
		Policies: c.trust.To(p.under.Digest), Decision: p.Logged, Certificate: certificate, Signature: s.Signature,
	})
	if err != nil {
		return s, err
	}
	s.Evidence, err = bundle.Encode()
	return s, err
}

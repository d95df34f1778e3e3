package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Limits on the requests to the signer about repository indexes.
const (
	// indexesAtOnce limits concurrent index jobs. It leaves the signer capacity for
	// releases, and for one index check.
	indexesAtOnce = 2
	// checksWaiting limits the index checks that are running or waiting. A check is a dry
	// run that gets the signer's verdict on an index. Each occupies one of the handlers for
	// submissions.
	checksWaiting = 4
	// indexTimeout is the timeout of one request. The signer may have to read two large
	// indexes completely.
	indexTimeout = time.Minute
	// maxOvertaken limits how often a request is decided again. That is necessary when
	// the log has a later decision about the same index, which makes the request's own
	// decision unusable. Beyond the limit the request is refused, so that a person
	// investigates.
	maxOvertaken = 3
)

var errNoVerdict = errors.New("signer answered without a verdict on the index")

// signIndexes starts jobs for the index requests that are due, and then deletes unneeded
// uploads. A request's first job gets the signer's decision. Once that decision is in the
// published log, a second job gets the signatures.
func (c *Coordinator) signIndexes(ctx context.Context) error {
	err := runDueJobs(ctx, c.indexes, c.store.ClaimIndexes, func(j IndexJob) { c.runIndexJob(ctx, j) })
	if err != nil {
		return err
	}
	return c.store.DropFiles(ctx)
}

func (c *Coordinator) runIndexJob(ctx context.Context, j IndexJob) {
	c.runLeased(ctx, c.indexes, c.indexJob(j))
	if j.Decision == nil {
		return
	}
	// The job may have signed a new version. Record its files now, so that the next
	// signature need not wait for that.
	if err := c.processLastSigned(ctx, j); err != nil && ctx.Err() == nil {
		c.log.WarnContext(ctx, "files of a signed index not noted, retrying before the next signature", slog.Any("reason", err))
	}
}

// indexJob describes how to run the next step of j, and how to record a retry or a
// refusal. If signing fails with a conflict, the request is decided again, up to
// maxOvertaken times.
func (c *Coordinator) indexJob(j IndexJob) job {
	return job{
		id:             j.Request,
		attempts:       j.Attempts,
		mayDecideAgain: j.Decision != nil && j.Overtaken < maxOvertaken,
		step:           func(ctx context.Context) error { return c.indexStep(ctx, j) },
		retry: func(ctx context.Context, reason string, at time.Time, redecide bool) error {
			return c.store.RetryIndex(ctx, j, reason, at, redecide)
		},
		refuse: func(ctx context.Context, why error) error {
			if refused, ok := errors.AsType[*refusedIndex](why); ok {
				return c.store.EndIndex(ctx, j, why.Error(), bus.CodeOther, &refused.verdict)
			}
			return c.store.EndIndex(ctx, j, why.Error(), reason.OfError(why), nil)
		},
	}
}

func (c *Coordinator) indexStep(ctx context.Context, j IndexJob) error {
	request, err := attest.ParseIndexRequest(j.Envelope.Payload)
	if err != nil {
		return err
	}
	if j.Decision == nil {
		err = c.decideIndex(ctx, j, request)
	} else {
		err = c.finishIndex(ctx, j)
	}
	if err == nil {
		c.log.InfoContext(ctx, "index decided or signed",
			slog.Any("suite", request.Suite), slog.Any("index", request.Index), slog.Any("request", j.Request), slog.Any("signed", j.Decision != nil))
	}
	return err
}

// refusedIndex is the signer's verdict that an index lists packages that the policy does
// not allow in it.
type refusedIndex struct{ verdict bus.IndexVerdict }

// Error returns the number of refused packages, and the first problem.
func (r *refusedIndex) Error() string {
	first := "the signer does not say which"
	if len(r.verdict.Problems) > 0 {
		first = r.verdict.Problems[0]
	}
	return fmt.Sprintf("%d of %d packages may not be listed: %s", r.verdict.Refused, r.verdict.Packages, first)
}

// Unwrap returns an error of kind [bus.KindDenied], so that callers treat the verdict as a
// refusal.
func (r *refusedIndex) Unwrap() error { return bus.Errorf(bus.KindDenied, "%s", r.Error()) }

// callIndex sends an index request to the signer through call, with indexTimeout.
func (c *Coordinator) callIndex(ctx context.Context, request *attest.Envelope, call func(context.Context, *attest.Envelope) (bus.SignReply, error)) (bus.SignReply, error) {
	return c.callSigner(ctx, "the index", indexTimeout, func(ctx context.Context) (bus.SignReply, error) { return call(ctx, request) })
}

// decideIndex requests a decision from the signer, verifies that it is about request, and
// stores it. It returns a *refusedIndex if the signer refuses packages of the index.
func (c *Coordinator) decideIndex(ctx context.Context, j IndexJob, request attest.IndexRequest) error {
	reply, err := c.callIndexUnlessStolen(ctx, j.Envelope, c.signer.DecideIndex)
	switch {
	case err != nil:
		return err
	case reply.Index == nil:
		return errNoVerdict
	case reply.Index.Decision == nil && reply.Index.Verdict.Refused > 0:
		return &refusedIndex{reply.Index.Verdict}
	case reply.Index.Decision == nil:
		return errors.New("signer answered without a decision about the index, and refuses no package of it")
	}
	sealed := reply.Index.Decision
	d, version, err := c.readIndexDecision(ctx, sealed)
	if err != nil {
		return err
	}
	if d.Request != j.Request || d.Suite != request.Suite || d.Index != request.Index || d.File != request.File {
		return fmt.Errorf("signer decided about index %s of %s by request %s, was asked about another", d.Index, d.Suite, d.Request.Short())
	}
	logged, err := c.decisionEntry(ctx, sealed, version, d.Signer, d.Decided)
	if err != nil {
		return err
	}
	err = c.store.DecideIndex(ctx, j, IndexDecision{sealed, d, logged, reply.Index.Verdict, version.Expires})
	if errors.Is(err, ErrSuperseded) { // the signer is asked again, and decides under the next policy
		return bus.Errorf(bus.KindNotReady, "policy %d ended while index %s of %s was decided", version.Serial, d.Index, d.Suite)
	}
	if errors.Is(err, ErrTooLate) {
		return bus.Errorf(bus.KindNotReady, "the signer has not yet read the newest decision about index %s of %s in the log", d.Index, d.Suite)
	}
	return err
}

// readIndexDecision verifies the signature of the decision e under the policy that e names.
// It returns the decision and that policy.
func (c *Coordinator) readIndexDecision(ctx context.Context, e *attest.Envelope) (d attest.IndexDecision, version *policy.Version, err error) {
	if d, err = attest.ParseIndexDecision(e.Payload); err != nil {
		return d, nil, err
	}
	if version, err = c.policyOfDecision(ctx, d.Policy, d.PolicySerial); err != nil {
		return d, nil, err
	}
	d, err = attest.OpenIndexDecision(e, version.SignerKey)
	return d, version, err
}

// finishIndex requests the signatures for a logged decision, and stores them with their
// evidence. It retries the write while the database is unavailable, because giving up would
// make the HSM sign a second time.
func (c *Coordinator) finishIndex(ctx context.Context, j IndexJob) error {
	_, version, err := c.readIndexDecision(ctx, j.Decision)
	if err != nil {
		return err
	}
	proof, err := c.proveDecision(ctx, j.LogIndex, version)
	// The policy was replaced before the decision could be proven under it. Deciding again
	// is impossible: a new decision needs a later date in the index than the logged one
	// has. So the publisher must write the index again.
	if bus.KindOf(err) == bus.KindConflict {
		return &bus.Error{Kind: bus.KindDenied, Message: fmt.Sprintf("%v; %v", err, indexformat.ErrLaterDate), Code: bus.CodeLaterDate}
	}
	if err != nil {
		return err
	}
	// A key that one of the index's packages relies on may have been declared stolen
	// since the decision.
	if err := c.checkNotStolen(ctx, j.Envelope); err != nil {
		return err
	}
	// Record the files of the last signed version now. Once the new signatures are
	// stored, that version's package lists can be deleted.
	if err := c.processLastSigned(ctx, j); err != nil {
		return err
	}
	reply, err := c.callIndex(ctx, j.Envelope, func(ctx context.Context, request *attest.Envelope) (bus.SignReply, error) {
		return c.signer.SignIndex(ctx, request, j.Decision.Digest())
	})
	if err != nil {
		return err
	}
	signed, err := c.readSignedIndex(bus.IndexSignatures{Signatures: reply.Signatures, Made: reply.Made, Certificate: reply.Certificate}, j, version)
	if err != nil {
		return err
	}
	// The index was also signed with a second certificate.
	if reply.Second != nil {
		second, err := c.readSignedIndex(*reply.Second, j, version)
		if err != nil {
			return err
		}
		signed.Second = &second
	}
	signed.Evidence, err = indexEvidence(signed, evidence.IndexParts{
		Request: j.Envelope, Policies: c.trust.To(version.Digest), Decision: evidence.Logged{Envelope: j.Decision, Proof: proof},
	})
	if err != nil {
		return err
	}
	return c.retryStore(ctx, func() error { return c.store.FinishIndex(ctx, j, signed) })
}

// indexEvidence adds the certificates and signatures of s to parts, and returns the encoded
// bundle. Building the bundle verifies that the policy names these certificates.
func indexEvidence(s SignedIndex, parts evidence.IndexParts) (data []byte, err error) {
	if parts.Certificate, parts.Signatures, err = s.parts(); err != nil {
		return nil, err
	}
	if s.Second != nil {
		if parts.SecondCertificate, parts.SecondSignatures, err = s.Second.parts(); err != nil {
			return nil, err
		}
	}
	bundle, err := evidence.BuildIndex(parts)
	if err != nil {
		return nil, err
	}
	return bundle.Encode()
}

// parts returns the certificate and its signatures for the evidence.
func (s *SignedIndex) parts() (*openpgp.Certificate, []evidence.IndexSignature, error) {
	certificate, err := certificateOf(s.Certificate, s.Fingerprint)
	if err != nil {
		return nil, nil, err
	}
	signatures := make([]evidence.IndexSignature, len(s.Kinds))
	for i, kind := range s.Kinds {
		signatures[i] = evidence.IndexSignature{Kind: kind, Signature: s.Signatures[i]}
	}
	return certificate, signatures, nil
}

// readSignedIndex verifies the signer's statement in reply. The statement must be about j's
// decision, and must list exactly the signatures in reply.
func (c *Coordinator) readSignedIndex(reply bus.IndexSignatures, j IndexJob, version *policy.Version) (SignedIndex, error) {
	s, logged, err := openSigned(reply.Made, attest.OpenIndexSigned, version, c.trust.Newest())
	if err != nil {
		return SignedIndex{}, err
	}
	if s.Decision != j.Decision.Digest() || s.LogIndex != j.LogIndex || len(s.Signatures) != len(reply.Signatures) {
		return SignedIndex{}, fmt.Errorf("signer's statement is not about the decision on the index at log entry %d", j.LogIndex)
	}
	out := SignedIndex{Fingerprint: s.Certificate, Certificate: reply.Certificate, Signatures: reply.Signatures, Envelope: reply.Made, Entry: logged}
	for i, g := range s.Signatures {
		if g.Signature != attest.SHA256(reply.Signatures[i]) {
			return SignedIndex{}, fmt.Errorf("signer's statement names another %s signature of the index", g.Kind)
		}
		out.Kinds = append(out.Kinds, g.Kind)
	}
	return out, nil
}

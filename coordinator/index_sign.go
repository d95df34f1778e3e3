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
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// Bounds of the talk with the signer about repository indexes.
const (
	// indexesAtOnce leaves room at the signer for releases, and for one index that is
	// only checked.
	indexesAtOnce = 2
	// checksWaiting bounds the checks in hand: each holds a place among the submissions.
	checksWaiting = 4
	// indexTimeout is for one answer: the signer may have to read all of two large indexes.
	indexTimeout = time.Minute
	// maxOvertaken is when others came before the decision about an index so often
	// that somebody must look why.
	maxOvertaken = 3
)

var errNoVerdict = errors.New("signer answered without a verdict on the index")

// signIndexes has the signer decide about requested indexes and, when the log shows
// the decision, sign them.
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
	if err := c.processLastSigned(ctx, j); err != nil && ctx.Err() == nil {
		c.log.WarnContext(ctx, "files of a signed index not noted, retrying before the next signature", slog.Any("reason", err))
	}
}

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

// refusedIndex is the signer's verdict that an index breaks its rule.
type refusedIndex struct{ verdict bus.IndexVerdict }

// Error says which package is the first that must not be listed.
func (r *refusedIndex) Error() string {
	first := "the signer does not say which"
	if len(r.verdict.Problems) > 0 {
		first = r.verdict.Problems[0]
	}
	return fmt.Sprintf("%d of %d packages may not be listed: %s", r.verdict.Refused, r.verdict.Packages, first)
}

// Unwrap gives the verdict its kind.
func (r *refusedIndex) Unwrap() error { return bus.Errorf(bus.KindDenied, "%s", r.Error()) }

// callIndex makes one of the signer's calls about a requested index.
func (c *Coordinator) callIndex(ctx context.Context, request *attest.Envelope, call func(context.Context, *attest.Envelope) (bus.SignReply, error)) (bus.SignReply, error) {
	return c.callSigner(ctx, "the index", indexTimeout, func(ctx context.Context) (bus.SignReply, error) { return call(ctx, request) })
}

// decideIndex gets a decision from the signer, and stores it if it is about what
// was asked.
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

// readIndexDecision opens a decision under the policy that it names.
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

// finishIndex gets the signatures on a logged decision, and stores them with their
// evidence. While the database is away it keeps them: see [Coordinator.retryStore].
func (c *Coordinator) finishIndex(ctx context.Context, j IndexJob) error {
	_, version, err := c.readIndexDecision(ctx, j.Decision)
	if err != nil {
		return err
	}
	proof, err := c.proveDecision(ctx, j.LogIndex, version)
	if bus.KindOf(err) == bus.KindConflict { // its date is used up, so it cannot be decided again
		return &bus.Error{Kind: bus.KindDenied, Message: fmt.Sprintf("%v; %v", err, indexformat.ErrLaterDate), Code: bus.CodeLaterDate}
	}
	if err != nil {
		return err
	}
	if err := c.checkNotStolen(ctx, j.Envelope); err != nil {
		return err
	}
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

// indexEvidence adds certificates and signatures to the other parts, and returns the encoded bundle.
// Building it verifies that the policy names these certificates.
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

// readSignedIndex checks that the signer's statement is about the decision that was
// asked about, and names exactly the signatures beside it.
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

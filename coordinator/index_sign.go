package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/verdict"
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

// callIndexUnlessStolen sends an index request to the signer through call, unless the index
// lists a package whose quorum needed a stolen key. In that case it requests only the
// signer's verdict, and adds those packages to the verdict as refused.
//
// The signer refuses such packages too. But it does not recognize the same bytes under
// another name.
func (c *Coordinator) callIndexUnlessStolen(ctx context.Context, request *attest.Envelope, call func(context.Context, *attest.Envelope) (bus.SignReply, error)) (bus.SignReply, error) {
	stolen, err := c.stolenPackages(ctx, request)
	if err != nil {
		return bus.SignReply{}, err
	}
	if len(stolen) == 0 {
		return c.callIndex(ctx, request, call)
	}
	reply, err := c.callIndex(ctx, request, c.signer.CheckIndex)
	if err != nil {
		return bus.SignReply{}, err
	}
	if reply.Index == nil {
		return bus.SignReply{}, errNoVerdict
	}
	judged := verdict.Parse(&reply.Index.Verdict)
	stolen.RefuseIn(judged)
	return bus.SignReply{Index: &bus.IndexAnswer{Verdict: judged.Message()}}, nil
}

// checkNotStolen returns a denial if the decided index lists a package whose quorum needed
// a key that has since been declared stolen.
func (c *Coordinator) checkNotStolen(ctx context.Context, request *attest.Envelope) error {
	stolen, err := c.stolenPackages(ctx, request)
	if err != nil {
		return err
	}
	if err := stolen.CheckDecided(); err != nil {
		return denial(err)
	}
	return nil
}

// stolenPackages returns the packages of a requested index whose quorum needed a stolen
// key, keyed by path. It leaves out packages that other keys have confirmed in the index's
// suite, or in a suite whose releases the index also accepts.
func (c *Coordinator) stolenPackages(ctx context.Context, envelope *attest.Envelope) (blocked.StolenPackages, error) {
	// Wait until the newest policy is in the published log. Until then, decisions from
	// before that policy may be unpublished too, and their files would be missed.
	if err := c.checkSignerIsInformed(ctx); err != nil {
		return nil, err
	}
	newest := c.trust.Newest()
	files, err := c.reader.StolenFiles(ctx, newest.Serial)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	request, err := attest.ParseIndexRequest(envelope.Payload)
	if err != nil {
		return nil, err
	}
	_, rules, err := newest.AdmitIndex(request.Publisher, request.Suite, request.Index)
	if err != nil {
		return nil, denial(fmt.Errorf("policy %d: %w", newest.Serial, err))
	}
	countsForIndex := func(suite string) bool { return suite == request.Suite || slices.Contains(rules.Also, suite) }
	// causes holds the files that this index must not list, by digest.
	causes := map[attest.Digest]blocked.Theft{}
	for _, f := range files {
		if !slices.ContainsFunc(f.ConfirmedIn, countsForIndex) {
			causes[f.SHA256] = f.Cause
		}
	}
	stolen := blocked.StolenPackages{}
	err = readPackages(ctx, c.store, rules, request.File, func(e repoindex.Entry) error {
		if cause, found := causes[e.SHA256]; found {
			stolen[e.File] = cause
		}
		return ctx.Err()
	})
	return stolen, err
}

// readPackages calls visit for each package in the lists of an uploaded index. It returns an
// error of kind [bus.KindDenied] if the index is invalid.
func readPackages(ctx context.Context, store Store, rules *policy.Index, file attest.IndexFile, visit func(repoindex.Entry) error) error {
	index, err := parseUploadedIndex(ctx, store, rules, file)
	if err != nil {
		return err
	}
	return readUploadedLists(ctx, store, rules, index, visit)
}

func parseUploadedIndex(ctx context.Context, store Store, rules *policy.Index, file attest.IndexFile) (*indexfile.Index, error) {
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return nil, denial(err)
	}
	if file.Size > format.MaxSize {
		return nil, bus.Errorf(bus.KindDenied, "the index file has %d bytes, at most %d allowed", file.Size, format.MaxSize)
	}
	content, err := readUploaded(ctx, store, bus.RepositoryFile{SHA256: file.SHA256, Size: file.Size})
	if err != nil {
		return nil, err
	}
	index, err := indexfile.Parse(format, content)
	if err != nil {
		return nil, denial(err)
	}
	return index, nil
}

// readUploadedLists calls visit for each package in the lists of index, skipping missing
// lists that rules make optional. It returns database and context errors unchanged, and any
// other error with the kind [bus.KindDenied].
func readUploadedLists(ctx context.Context, store Store, rules *policy.Index, index *indexfile.Index, visit func(repoindex.Entry) error) error {
	var failed atomic.Pointer[error] // a database error, which must lead to a retry and not to a refusal
	err := index.ReadDistinct(func(f repoindex.File) (io.ReadCloser, error) {
		list, err := readUploaded(ctx, store, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
		if errors.Is(err, ErrNotFound) {
			return nil, fmt.Errorf("%w: %w", repoindex.ErrMissing, err)
		}
		if err != nil {
			failed.Store(&err)
		}
		return io.NopCloser(bytes.NewReader(list)), err
	}, rules.MayMiss, visit)
	switch {
	case failed.Load() != nil:
		return *failed.Load()
	case err == nil || ctx.Err() != nil:
		return ctx.Err()
	}
	return denial(err)
}

// readUploaded returns the content of an uploaded file, or [ErrNotFound] if a piece of it
// is not stored.
func readUploaded(ctx context.Context, store Store, file bus.RepositoryFile) ([]byte, error) {
	var data []byte
	for number := range file.Pieces() {
		piece, err := store.Piece(ctx, bus.PieceOf{File: file, Number: number})
		if err != nil {
			return nil, err
		}
		data = append(data, piece...)
	}
	return data, nil
}

package signer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// againAdvice is appended to the refusal of a decision that will never be signed.
const againAdvice = "the release must be built and decided again"

// Sign signs the requested artifacts of a release whose decision is in the log. A signature
// depends only on the artifact, the certificate, the decision that it names, and its form:
// the signature of an rpm header can have a short form, which old versions of rpm can read.
// The signer stores the decision and the form on disk before it signs (package promise), so
// a repeated request that succeeds returns the same signatures.
func (s *Signer) Sign(ctx context.Context, req bus.SignRequest) bus.SignReply {
	certificate := slog.String("certificate", req.Certificate)
	w, err := s.releaseWarrant(ctx, req)
	if err != nil {
		return s.refuse(ctx, "sign", "signature refused", err, certificate)
	}
	signatures, err := s.execute(ctx, &w.warrant)
	if err != nil {
		return s.refuse(ctx, "sign", "signature refused", err, slog.Any("release", w.decision.Release), certificate)
	}
	links, err := s.signLinks(ctx, w)
	if err != nil {
		return bus.SignReply{Error: busError(refusal(bus.KindInternal, "%w", err))}
	}
	made, err := s.sealSignaturesMade(w, signatures)
	if err != nil {
		return bus.SignReply{Error: busError(refusal(bus.KindInternal, "%w", err))}
	}
	s.logger.InfoContext(ctx, "signed", slog.Any("release", w.decision.Release), certificate, slog.Any("signatures", len(signatures)))
	return bus.SignReply{Signatures: signatures, Links: links, Made: made, Certificate: w.certificate.encoded()}
}

// releaseWarrant is the [warrant] for one certificate and one release: the verified
// permission to sign, with an [order] that describes the signature of each artifact.
type releaseWarrant struct {
	warrant

	decision    attest.Decision
	digest      attest.Digest // of the decision
	certificate signatory
	// linkKey identifies the key that signs in-toto links; see [Signer.signLinks]. It is
	// zero unless the decision's policy and the newest policy name the same key.
	linkKey   attest.VerifierKey
	artifacts []attest.Artifact // one for each order
}

// namedDecision is the decision that the signature over one artifact names, and whether the
// signature has the short form. It can be an older decision than the one in the request,
// because the same bytes get only one signature. err is set if no decision or form can be
// chosen, and matters only if the artifact is to be signed.
type namedDecision struct {
	decision translog.Decided
	short    bool
	err      error
}

// nameDecision chooses the decision that the certificate's signature over a names, and the
// signature's form.
func (s *Signer) nameDecision(v ledger.View, certificate string, a attest.Artifact) namedDecision {
	decision, err := s.decisionToName(v, certificate, a.SHA512)
	if err != nil {
		return namedDecision{err: err}
	}
	short, err := s.usesShortForm(v, certificate, a, decision)
	return namedDecision{decision: decision, short: short, err: err}
}

// releaseWarrant verifies a request for signatures, and returns a warrant with one order
// for each requested artifact.
func (s *Signer) releaseWarrant(ctx context.Context, req bus.SignRequest) (*releaseWarrant, error) {
	if req.Decision == nil || req.Opening == nil {
		return nil, refusal(bus.KindInvalid, "decision or opening missing")
	}

	// The signer copies what it needs from the log, so that the ledger is not locked while it verifies votes.
	var log *logView
	var signaturesLogged bool
	named := map[attest.Digest512]namedDecision{}
	isPublished := func(v ledger.View) bool { return v.Size() > req.Proof.Index }
	err := s.readLog(ctx, isPublished, func(v ledger.View) {
		log = s.viewLog(v, req.Opening, req.Artifacts)
		signaturesLogged = v.HasSignatures(req.Opening.Digest(), req.Certificate)
		for _, a := range req.Artifacts {
			named[a.SHA512] = s.nameDecision(v, req.Certificate, a)
		}
	})
	if err != nil {
		return nil, err
	}
	policyCase, d, err := log.verifySignRequest(req, attest.At(s.now()))
	if err != nil {
		return nil, err
	}

	w := &releaseWarrant{decision: d, digest: req.Decision.Digest()}
	w.Decision = blocked.Decision{
		Policy: log.Policy, Entry: log.Decision.Index, Signer: d.Signer, Publisher: log.Publisher, Coordinator: policyCase.Opening.Coordinator,
	}
	w.late = log.Decision.Late
	w.advice = errors.New(againAdvice)
	w.suite = log.Suite
	w.decided = d.Decided
	w.promisedOther = errBeingSigned
	w.checkMaySign = (*policy.Suite).MaySign
	w.checkNotStopped = func(v ledger.View) error {
		return w.checkReleaseNotStopped(s.viewLog(v, req.Opening, req.Artifacts), policyCase)
	}
	if log.Policy.LinkKey.Fingerprint() == log.newest.LinkKey.Fingerprint() {
		w.linkKey = log.Policy.LinkKey
	}

	// Signer.execute repeats these two checks. They also run here because their refusals
	// are final and name the real cause, whereas the steps below would only report a
	// missing certificate or decision.
	if err := w.checkDecision(log.newest); err != nil {
		return nil, err
	}
	if err := w.checkCertificate(log.newest, req.Certificate); err != nil {
		return nil, err
	}
	w.certificate, err = s.signatory(req.Certificate)
	if err != nil {
		return nil, err
	}
	if err := w.addOrders(req, named, signaturesLogged); err != nil {
		return nil, err
	}
	return w, nil
}

// checkReleaseNotStopped returns a refusal if the release's quorum needs a stolen key, if
// the log has stopped the release, as by a withdrawal, or if the name of one of its files
// is taken. current is a fresh view of the log.
func (w *releaseWarrant) checkReleaseNotStopped(current *logView, policyCase *policy.Case) error {
	if err := w.Quorum(current.newest, *policyCase, w.decision); err != nil {
		return refusal(bus.KindDenied, "%w; %s", err, againAdvice)
	}
	if current.stopErr != nil {
		return current.stopErr
	}
	return current.nameErr
}

// verifySignRequest verifies the opening (the statement that starts the release), decision,
// votes, artifacts and hash states in req, under the release's own policy. It returns the
// input for evaluating that policy, and the parsed decision.
func (v *logView) verifySignRequest(req bus.SignRequest, at attest.Time) (policyCase *policy.Case, d attest.Decision, err error) {
	policyCase, suite, err := v.openCase(req.Request, req.Opening, req.Claim, at)
	if err != nil {
		return nil, d, err
	}
	d, err = v.findDecision(req)
	if err != nil {
		return nil, d, err
	}
	if err := d.Decides(req.Artifacts); err != nil {
		return nil, d, err
	}
	policyCase.Lists = map[attest.Digest]attest.Artifacts{d.Set: req.Artifacts}
	if err := v.checkFollowsFromVotes(d, req, policyCase); err != nil {
		return nil, d, err
	}
	if err := suite.CheckRelease(policyCase.Request.Source, req.Artifacts); err != nil {
		return nil, d, err
	}
	// The signer never sees the files. It computes signatures from their unfinished hash
	// states, so the states must belong to the decided artifacts.
	if err := attest.CheckStates(req.Artifacts, req.States); err != nil {
		return nil, d, err
	}
	return policyCase, d, nil
}

// findDecision parses the request's decision, if the log has exactly this decision at the entry that
// the request names. The ledger verified the decision's signature when it read that entry.
func (v *logView) findDecision(req bus.SignRequest) (attest.Decision, error) {
	d := v.Decision
	release := req.Opening.Digest().Short()
	if d == nil && v.Refused != "" {
		return attest.Decision{}, refusal(bus.KindDenied, "the log has no valid decision about release %s: %s", release, v.Refused)
	}
	if d == nil {
		return attest.Decision{}, refusal(bus.KindNotReady, "the published log has no decision about release %s", release)
	}
	if d.Statement != req.Decision.Digest() || d.Index != req.Proof.Index {
		return attest.Decision{}, refusal(bus.KindDenied, "the decision about release %s in the log is another one, at entry %d", release, d.Index)
	}
	return attest.ParseDecision(req.Decision.Payload)
}

// checkFollowsFromVotes verifies the votes and evaluates them again, with the objections
// that the log has gained since, such as a rebuilder's second vote. They must lead to the
// decision d. If the policy has witnesses, the times at which they saw the release's
// entries must confirm d too.
//
// A signer has sealed this decision, but a stolen statement key must not be enough for a
// signature.
func (v *logView) checkFollowsFromVotes(d attest.Decision, req bus.SignRequest, policyCase *policy.Case) error {
	if err := openVotes(policyCase, req.Votes); err != nil {
		return fmt.Errorf("decision does not follow from the votes: %w", err)
	}
	if verdict, err := policy.Follows(*policyCase, d); err != nil {
		return refusal(kindOf(verdict), "decision does not follow from the votes: %w", err)
	}
	if v.Policy.Witnesses.IsZero() {
		return nil
	}
	seen, err := v.witnessedTimes(req, policyCase.Opening.Coordinator, d.Signer)
	if err != nil {
		return err
	}
	if err := policy.Confirm(*policyCase, d, seen); err != nil {
		return refusal(bus.KindDenied, "%w", err)
	}
	return nil
}

// addOrders adds an order for each requested artifact that this kind of certificate signs,
// in the sequence of the artifact set. An empty req.Only requests all artifacts.
// signaturesLogged is true if the log already reports this certificate's signatures for the
// release.
func (w *releaseWarrant) addOrders(req bus.SignRequest, named map[attest.Digest512]namedDecision, signaturesLogged bool) error {
	kind := attest.SignatureKindOf(req.Certificate)
	for i, a := range req.Artifacts {
		isRequested := len(req.Only) == 0 || slices.Contains(req.Only, a.Name)
		if !isRequested || !kind.Signs(a.Name) {
			continue
		}
		n := named[a.SHA512]
		if n.err != nil {
			return fmt.Errorf("artifact %s: %w", a.Name, n.err)
		}
		o, err := artifactOrder(req.Certificate, a, req.States[i], n)
		if err != nil {
			return fmt.Errorf("artifact %s: %w", a.Name, err)
		}
		o.logged = signaturesLogged
		w.artifacts = append(w.artifacts, a)
		w.orders = append(w.orders, o)
	}
	// There must be something to sign, and each name in req.Only must have its own order.
	if len(w.orders) == 0 || len(w.orders) < len(req.Only) {
		return refusal(bus.KindInvalid, "a requested name is not in the artifact set, is listed twice, or is not signed by this certificate")
	}
	return nil
}

// artifactOrder returns the order for the certificate's signature over a, with the decision
// and the form in n.
func artifactOrder(certificate string, a attest.Artifact, state attest.State, n namedDecision) (order, error) {
	named := n.decision
	o := order{
		name:        a.Name,
		certificate: certificate,
		kind:        attest.SignatureKindOf(certificate),
		promise:     promise.Promise{SHA512: a.SHA512, Decision: promise.Decision{Release: named.Release, Statement: named.Statement, ShortForm: n.short}},
		created:     named.At,
	}
	// An OpenPGP signature names its decision in notations.
	if o.kind != attest.Authenticode {
		o.notations = evidence.Notations(named.Origin, named.Statement, named.Ground, a.SHA512)
		if n.short {
			o.notations = evidence.ShortNotations(named.Origin, named.Statement)
		}
		o.file = &hashedFile{state: state, size: a.Size}
		return o, nil
	}
	// For Secure Boot, the artifact is the Authenticode digest of an EFI program. It is so
	// short that its hash state contains all of it.
	digest, err := state.Content(a)
	if err != nil {
		return order{}, err
	}
	if len(digest) != len(attest.Digest{}) {
		return order{}, refusal(bus.KindDenied, "the rebuilders voted on %d bytes, which is no Authenticode digest", len(digest))
	}
	o.program = &efiProgram{digest: attest.Digest(digest), description: evidence.Reference(named.Origin, named.Statement)}
	return o, nil
}

// sealSignaturesMade seals the statement that reports the signatures to the log.
func (s *Signer) sealSignaturesMade(w *releaseWarrant, signatures [][]byte) (*attest.Envelope, error) {
	made := attest.SignaturesMade{
		Signer: s.key.Name(), Release: w.decision.Release, Decision: w.digest, LogIndex: w.Entry,
		Certificate: w.certificate.fingerprint(), Kind: attest.SignatureKindOf(w.certificate.fingerprint()),
	}
	for i, a := range w.artifacts {
		made.Signatures = append(made.Signatures, attest.ArtifactSignature{
			Artifact: a.Name, SHA512: a.SHA512, Signature: attest.SHA256(signatures[i]),
		})
	}
	e, err := made.Seal(s.key)
	if err != nil {
		return nil, err
	}
	s.ledger.Own(translog.OwnLeaf(e, s.key.VerifierKey))
	return e, nil
}

// witnessedTimes returns when the release's opening (the statement that starts it) and its
// decision were seen by the witnesses, the independent parties that cosign the log's
// checkpoints. It uses the witnesses of the release's own policy. coordinatorName and
// signerName name the keys that signed the two entries.
//
// The coordinator chooses the checkpoints under which it proves both entries. An honest
// coordinator chooses the earliest ones, whose times are closest to the events.
func (v *logView) witnessedTimes(req bus.SignRequest, coordinatorName, signerName string) (policy.Seen, error) {
	var seen policy.Seen
	opener, err := v.Policy.CoordinatorKey(coordinatorName)
	if err != nil {
		return seen, err
	}
	seen.Opening, err = v.witnessedTime("opening", translog.OwnLeaf(req.Opening, opener), v.Index, req.OpeningProof)
	if err != nil {
		return seen, err
	}
	decider, err := v.Policy.SignerKey(signerName)
	if err != nil {
		return seen, err
	}
	seen.Decision, err = v.witnessedTime("decision", translog.OwnLeaf(req.Decision, decider), v.Decision.Index, req.Proof)
	return seen, err
}

// witnessedTime verifies that logProof proves leaf to be in the log at index, and returns
// the witnesses' time of the checkpoint in the proof. what names the entry in errors.
func (v *logView) witnessedTime(what string, leaf []byte, index int64, logProof bus.LogProof) (attest.Time, error) {
	if logProof.Index != index {
		return 0, refusal(bus.KindDenied, "%s is at entry %d of the log, the proof is of entry %d", what, index, logProof.Index)
	}
	proof := translog.Proof{Index: logProof.Index, Checkpoint: logProof.Checkpoint}
	for _, h := range logProof.Hashes {
		proof.Hashes = append(proof.Hashes, tlog.Hash(h))
	}
	if _, err := proof.Verify(leaf, v.Policy.Log.Key); err != nil {
		return 0, refusal(bus.KindDenied, "%s in the log: %w", what, err)
	}
	at, _, err := translog.WitnessesOf(v.Policy.Witnesses).Time(logProof.Checkpoint)
	if err != nil {
		return 0, refusal(bus.KindDenied, "%s in the log: %w", what, err)
	}
	return at, nil
}

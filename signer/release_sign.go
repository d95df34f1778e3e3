package signer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/stop"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// againAdvice ends the refusal of a decision that will never be signed.
const againAdvice = "the release must be built and decided again"

// Sign has the device sign artifacts of a decision that is in the log. The signature
// depends only on decision, artifact and certificate, and which decision it names is
// stored before (package promise). So the same request gives the same bytes again.
func (s *Signer) Sign(ctx context.Context, req bus.SignRequest) bus.SignReply {
	if req.Index != nil || req.Approved != nil { // released versions took indexes here; the bus calls their own methods
		return req.Dispatch(ctx, s)
	}
	certificate := slog.String("certificate", req.Certificate)
	w, err := s.releaseWarrant(ctx, req)
	if err != nil {
		return s.refuse(ctx, "sign", "signature refused", err, certificate)
	}
	signatures, err := s.execute(ctx, &w.warrant)
	if err != nil {
		return s.refuse(ctx, "sign", "signature refused", err, slog.Any("release", w.decision.Release), certificate)
	}
	links, err := s.links(ctx, w)
	if err != nil {
		return bus.SignReply{Error: answer(refusal(bus.KindInternal, "%w", err))}
	}
	made, err := s.statement(w, signatures)
	if err != nil {
		return bus.SignReply{Error: answer(refusal(bus.KindInternal, "%w", err))}
	}
	s.logger.InfoContext(ctx, "signed", slog.Any("release", w.decision.Release), certificate, slog.Any("signatures", len(signatures)))
	return bus.SignReply{Signatures: signatures, Links: links, Made: made, Certificate: w.certificate.encoded()}
}

// releaseWarrant permits one certificate to sign artifacts of a release.
type releaseWarrant struct {
	warrant

	decision    attest.Decision
	digest      attest.Digest // of the decision
	certificate signatory
	linkKey     attest.VerifierKey // zero unless the policy of the decision and the newest one name it
	artifacts   []attest.Artifact  // one for each order
}

func (s *Signer) releaseWarrant(ctx context.Context, req bus.SignRequest) (*releaseWarrant, error) {
	if req.Decision == nil || req.Opening == nil {
		return nil, refusal(bus.KindInvalid, "decision or opening missing")
	}
	var log *logView
	var reported bool
	named := map[attest.Digest512]naming{}
	err := s.recall(ctx, func(v ledger.View) bool { return v.Size() > req.Proof.Index }, func(v ledger.View) {
		log = s.viewLog(v, req.Opening, req.Artifacts)
		reported = v.HasSignatures(req.Opening.Digest(), req.Certificate)
		for _, a := range req.Artifacts {
			named[a.SHA512] = s.named(v, req.Certificate, a.SHA512)
		}
	})
	if err != nil {
		return nil, err
	}
	k, d, err := log.decidedCase(req, attest.At(s.now()))
	if err != nil {
		return nil, err
	}
	w := &releaseWarrant{decision: d, digest: req.Decision.Digest(), warrant: warrant{
		suite: log.Suite, decided: d.Decided, checkMaySign: (*policy.Suite).MaySign, promisedOther: errBeingSigned,
		logged: logged{late: log.Decision.Late, advice: errors.New(againAdvice), Decision: stop.Decision{
			Policy: log.Policy, Entry: log.Decision.Index, Signer: d.Signer, Publisher: log.Publisher, Coordinator: k.Opening.Coordinator,
		}},
	}}
	w.checkNotStopped = func(v ledger.View) error {
		now := s.viewLog(v, req.Opening, req.Artifacts)
		if err := w.Quorum(now.newest, *k, d); err != nil {
			return refusal(bus.KindDenied, "%w; %s", err, againAdvice)
		}
		return cmp.Or(now.stopped, now.names)
	}
	if log.Policy.LinkKey.Fingerprint() == log.newest.LinkKey.Fingerprint() {
		w.linkKey = log.Policy.LinkKey
	}
	// These come first: they are final, and the cause if no certificate or decision is found below.
	if err := cmp.Or(w.checkDecision(log.newest), w.checkCertificate(log.newest, req.Certificate)); err != nil {
		return nil, err
	}
	if w.certificate, err = s.signatory(req.Certificate); err != nil {
		return nil, err
	}
	return w, w.choose(req, named, reported)
}

// decidedCase verifies all that a request for signatures says, under the release's own policy.
func (v *logView) decidedCase(req bus.SignRequest, at attest.Time) (k *policy.Case, d attest.Decision, err error) {
	k, suite, err := v.openCase(req.Request, req.Opening, req.Claim, at)
	if err != nil {
		return nil, d, err
	}
	if d, err = v.loggedDecision(req); err != nil {
		return nil, d, err
	}
	if err := d.Decides(req.Artifacts); err != nil {
		return nil, d, err
	}
	k.Lists = map[attest.Digest]attest.Artifacts{d.Set: req.Artifacts}
	if err := v.checkFollowsFromVotes(d, req, k); err != nil {
		return nil, d, err
	}
	if err := suite.CheckRelease(k.Request.Source, req.Artifacts); err != nil {
		return nil, d, err
	}
	return k, d, attest.CheckStates(req.Artifacts, req.States)
}

// loggedDecision returns the decision, if exactly it stands in the log where the request
// says. Its signature was verified with its entry.
func (v *logView) loggedDecision(req bus.SignRequest) (none attest.Decision, _ error) {
	d, release := v.Decision, req.Opening.Digest().Short()
	switch {
	case d == nil && v.Refused != "":
		return none, refusal(bus.KindDenied, "the log has no valid decision about release %s: %s", release, v.Refused)
	case d == nil:
		return none, refusal(bus.KindNotReady, "the published log has no decision about release %s", release)
	case d.Statement != req.Decision.Digest() || d.Index != req.Proof.Index:
		return none, refusal(bus.KindDenied, "the decision about release %s in the log is another one, at entry %d", release, d.Index)
	}
	return attest.ParseDecision(req.Decision.Payload)
}

// checkFollowsFromVotes checks that the decision follows from the votes at its own time, also
// with what the log has against them since, and by the time of the witnesses.
// Its signature says so already; but a statement key that got out must not be
// enough for a signature.
func (v *logView) checkFollowsFromVotes(d attest.Decision, req bus.SignRequest, k *policy.Case) error {
	if err := openVotes(k, req.Votes); err != nil {
		return fmt.Errorf("decision does not follow from the votes: %w", err)
	}
	if verdict, err := policy.Follows(*k, d); err != nil {
		return refusal(kindOf(verdict), "decision does not follow from the votes: %w", err)
	}
	if v.Policy.Witnesses.IsZero() {
		return nil
	}
	seen, err := v.witnessed(req, k.Opening.Coordinator, d.Signer)
	if err != nil {
		return err
	}
	if err := policy.Confirm(*k, d, seen); err != nil {
		return refusal(bus.KindDenied, "%w", err)
	}
	return nil
}

// choose orders the artifacts that are asked for, in the order of the set, each
// with the decision that its signature names. Reported says that the log has these signatures.
func (w *releaseWarrant) choose(req bus.SignRequest, named map[attest.Digest512]naming, reported bool) error {
	kind := attest.SignatureKindOf(req.Certificate)
	for i, a := range req.Artifacts {
		if !kind.Signs(a.Name) || len(req.Only) > 0 && !slices.Contains(req.Only, a.Name) {
			continue
		}
		n := named[a.SHA512]
		if n.problem != nil {
			return fmt.Errorf("artifact %s: %w", a.Name, n.problem)
		}
		o, err := artifactOrder(req.Certificate, a, req.States[i], n.decision)
		if err != nil {
			return fmt.Errorf("artifact %s: %w", a.Name, err)
		}
		o.logged = reported
		w.artifacts = append(w.artifacts, a)
		w.orders = append(w.orders, o)
	}
	if len(w.artifacts) < max(len(req.Only), 1) {
		return refusal(bus.KindInvalid, "a requested name is not in the artifact set, is listed twice, or is not signed by this certificate")
	}
	return nil
}

// artifactOrder describes a certificate's signature over an artifact, which names the given decision.
func artifactOrder(certificate string, a attest.Artifact, state attest.State, named translog.Decided) (order, error) {
	o := order{
		name:        a.Name,
		certificate: certificate,
		kind:        attest.SignatureKindOf(certificate),
		promise:     promise.Promise{SHA512: a.SHA512, Decision: promise.Decision{Release: named.Release, Statement: named.Statement}},
		created:     named.At,
	}
	if o.kind != attest.Authenticode {
		o.notations = evidence.Notations(named.Origin, named.Statement, named.Ground, a.SHA512)
		o.file = &hashedFile{state: state, size: a.Size}
		return o, nil
	}
	// This artifact is an Authenticode digest. It is so short that its hash state contains all of it.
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

// statement seals what was signed, to be logged.
func (s *Signer) statement(w *releaseWarrant, signatures [][]byte) (*attest.Envelope, error) {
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

package signer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// DecideApproved verifies an approval under the newest policy. An approval is a
// statement, signed by several people, that permits signing a file or Git tag that nobody
// rebuilt. state is the file's unfinished SHA-512 state, from which the signature is
// later computed, and is empty for a tag.
//
// If the approval passes the checks, the reply contains a new decision that the file or
// tag may be signed.
//
// The log may already have a signature on this approval, or a signature over the same
// bytes by the certificate that would sign. The reply then names that signature's
// decision instead of a new one, or is a refusal if that decision fails
// [checkNamedDecision].
func (s *Signer) DecideApproved(ctx context.Context, approval *attest.Envelope, state attest.State) bus.SignReply {
	var reply bus.SignReply
	err := s.checkAgainstLog(ctx, nil, func(v ledger.View) (err error) {
		reply.Approved, err = s.decideApproved(v, approval, state)
		return err
	})
	if err != nil {
		return s.refuseApproved(ctx, err)
	}
	decision := reply.Approved.Decision
	if decision != nil {
		// The ledger, the signer's copy of the log, need not verify this signature when it
		// reads it back.
		s.ledger.Own(translog.OwnLeaf(decision, s.key.VerifierKey))
		s.metrics.decisions.Inc()
		s.logger.InfoContext(ctx, "approval decided", slog.Any("approval", approval.Digest()), slog.Any("decision", decision.Digest()))
	}
	return reply
}

func (s *Signer) refuseApproved(ctx context.Context, err error, about ...slog.Attr) bus.SignReply {
	return s.refuse(ctx, "approval", "approval refused", err, about...)
}

// decideApproved signs a decision about the approval in envelope, or returns the digest of
// an earlier decision, as [Signer.DecideApproved] describes.
func (s *Signer) decideApproved(v ledger.View, envelope *attest.Envelope, state attest.State) (*bus.ApprovedAnswer, error) {
	c, err := s.openApprovedCase(v, envelope, state)
	if err != nil {
		return nil, err
	}
	// Look for an existing signature before verifying the approval, because a signature
	// stays valid after its approval expires.
	for _, d := range v.DecisionsOn(envelope.Digest()) {
		if d.Signed {
			return &bus.ApprovedAnswer{Signed: d.Statement}, checkNamedDecision(v, d)
		}
	}
	approved, err := s.verifyApproval(v, c)
	if err != nil {
		return nil, err
	}
	certificate, err := s.approvedCertificate(c.suite, c.at)
	if err != nil {
		return nil, err
	}
	fingerprint := certificate.Certificate.Fingerprint()
	if d, signed := v.SignedByApproval(c.approval.SHA512, fingerprint); signed {
		return &bus.ApprovedAnswer{Signed: d.Statement}, checkNamedDecision(v, d)
	}
	// If the signer has bound these bytes to an earlier decision that can no longer be
	// signed, a new decision could not be signed either.
	if _, _, err := s.promisedApprovedDecision(v, fingerprint, c.approval); err != nil {
		return nil, err
	}
	if err := checkStatementKey(s.key, c.version); err != nil {
		return nil, err
	}
	decision, err := attest.ApprovedDecision{
		Signer: s.key.Name(), Approval: approved.Envelope,
		Approvers: approved.Approvers, Threshold: approved.Threshold, Eligible: approved.Eligible,
		Certificate: fingerprint, Decided: c.at, Policy: c.version.Digest, PolicySerial: c.version.Serial,
	}.Seal(s.key)
	if err != nil {
		return nil, err
	}
	if err := s.pendingTags.reserve(v, c.approval, decision.Digest(), c.at); err != nil {
		return nil, err
	}
	return &bus.ApprovedAnswer{Decision: decision}, nil
}

// approvedCase is an approval with its suite in the newest policy. The approvers' signatures are not
// verified yet.
type approvedCase struct {
	envelope *attest.Envelope
	approval attest.SigningApproval
	state    attest.State // hash state of the approved bytes
	version  *policy.Version
	suite    *policy.Suite
	at       attest.Time
}

// openApprovedCase parses an approval, and runs the checks that apply even if its bytes
// were already signed: state must match it, its suite must exist, it must not be withdrawn,
// and the policy must be in force. It does not verify the approvers' signatures.
func (s *Signer) openApprovedCase(v ledger.View, envelope *attest.Envelope, state attest.State) (*approvedCase, error) {
	if envelope == nil {
		return nil, refusal(bus.KindInvalid, "approval missing")
	}
	c := &approvedCase{envelope: envelope, version: v.Chain().Newest(), at: attest.At(s.now())}
	var err error
	c.approval, err = attest.ParseSigningApproval(envelope.Payload)
	if err != nil {
		return nil, err
	}
	c.state, err = c.approval.State(state)
	if err != nil {
		return nil, err
	}
	c.suite, err = c.version.Suite(c.approval.Suite)
	if err != nil {
		return nil, refusal(bus.KindDenied, "policy %d: %w", c.version.Serial, err)
	}
	if w, withdrawn := v.WithdrawnApproval(c.approval); withdrawn {
		return nil, refusal(bus.KindDenied, "%s was withdrawn by %s %s at log entry %d; approve other content, or have the admins lift the withdrawal",
			c.approval.Subject(), w.Role, w.By, w.Index)
	}
	if err := blocked.CheckNoLostWithdrawal(v.Follower, c.approval.Subject(), c.approval.SHA256, ""); err != nil {
		return nil, refusal(bus.KindDenied, "%w", err)
	}
	if err := statusOf(v).checkInForce(c.suite, c.at); err != nil {
		return nil, err
	}
	return c, nil
}

// verifyApproval verifies that the approval permits a new signature now. It returns an
// error if too few approvers have signed it, if it has expired, or if the name of its tag
// is taken.
func (s *Signer) verifyApproval(v ledger.View, c *approvedCase) (policy.Approved, error) {
	approved, err := c.version.Approve(c.envelope, c.at)
	if err != nil {
		return approved, err
	}
	// Verifiers use v.Seen, the time at which witnesses cosigned the log, which may be
	// ahead of the signer's clock.
	if v.Seen > c.at {
		if _, err := c.version.Approve(c.envelope, v.Seen); err != nil {
			return approved, refusal(bus.KindDenied, "by the witnesses' time, %w", err)
		}
	}
	return approved, s.checkTag(v, c.approval, c.at)
}

// approvedCertificate returns the certificate that signs the suite's approved files and
// tags, for a decision made at the time at.
func (s *Signer) approvedCertificate(suite *policy.Suite, at attest.Time) (Certificate, error) {
	listed := suite.ApprovedCertificates()
	if len(listed) == 0 {
		return Certificate{}, refusal(bus.KindDenied, "suite %s has no certificate with use %s", suite.Name, policy.UseApproved)
	}
	// Pass false to get a single certificate, because an approved file or tag gets one
	// signature.
	usable, err := s.usableCertificates(listed, false, at)
	if err != nil {
		return Certificate{}, err
	}
	return usable[0], nil
}

// checkTag returns an error if a approves a Git tag whose name is already taken by a tag
// object with different text. It consults the log, the names that the log lost when it was
// restored from a backup, and the signer's own records.
func (s *Signer) checkTag(v ledger.View, a attest.SigningApproval, at attest.Time) error {
	if err := v.CheckTag(a, at); err != nil {
		return err
	}
	if err := s.lost.CheckTag(v.Follower, a); err != nil {
		return err
	}
	if err := v.CheckLostTag(a); err != nil {
		return err
	}
	// The log frees the name of an unsigned tag when its approval expires, but a
	// coordinator can keep a signature out of the log. So the signer also treats a name as
	// taken once it has stored a promise for the tag, unless that tag is withdrawn. A
	// promise is the record that it writes to disk before each signature.
	for _, d := range v.DecisionsOnTag(a) {
		_, promised := s.promises.Given(d.Decision.Certificate, d.Approval.SHA512)
		_, withdrawn := v.WithdrawnApproval(d.Approval)
		if promised && !withdrawn && d.Approval.SHA512 != a.SHA512 {
			return refusal(bus.KindDenied, "%s may have been signed with another text, on the decision at log entry %d; "+
				"choose another name, or have an admin withdraw file %s", a.Subject(), d.Index, d.Approval.SHA256)
		}
	}
	return nil
}

// pendingTags reserves the names of tags whose decisions are not in the log yet, as
// [pending] does for files. Without it the signer could decide two different texts for one
// tag, and monitors would report the second decision as the signer's fault.
type pendingTags struct {
	mu    sync.Mutex
	names map[tagName]pendingTag
}

type tagName struct{ suite, source, name string }

// pendingTag is the reservation of one tag name: the SHA-256 of the tag's text, the digest
// of its decision, and when the reservation expires.
type pendingTag struct {
	text, decision attest.Digest
	until          attest.Time
}

// reserve reserves the name of the tag that a approves until the log has decision, for at
// most pendingTime. It returns a refusal if the name is reserved for a different text. It
// does nothing for an approved file.
func (p *pendingTags) reserve(v ledger.View, a attest.SigningApproval, decision attest.Digest, at attest.Time) error {
	if a.Kind != attest.ApprovedTag {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.names, func(_ tagName, t pendingTag) bool {
		_, logged := v.ApprovedDecision(t.decision)
		return logged || t.until <= at
	})
	name := tagName{a.Suite, policy.NormalName(a.Source), a.Name}
	t, taken := p.names[name]
	if taken && t.text != a.SHA256 {
		return refusal(bus.KindNotReady, "%s was decided a moment ago with another text; "+
			"once that is in the log, or in %v at the latest, this can be judged", a.Subject(), pendingTime)
	}
	p.names[name] = pendingTag{a.SHA256, decision, at.Add(pendingTime)}
	return nil
}

// SignApproved signs a file or Git tag that people have approved, once the signer's
// decision about the approval is in the log. state is the file's hash state. A repeated
// call that succeeds returns the same signature.
//
// Each signature names one decision. Before it signs, the signer records that decision on
// disk for these bytes. This record is called a promise. If the signer has already promised
// an earlier decision, the signature and the statement that reports it name the earlier
// decision, unless a restore of the log has lost it.
func (s *Signer) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) bus.SignReply {
	w, err := s.approvedWarrant(ctx, decision, state)
	if err != nil {
		return s.refuseApproved(ctx, err)
	}
	d := w.named.Decision
	approval, decisionAttr := slog.Any("approval", d.Approval.Digest()), slog.Any("decision", w.named.Statement)
	signatures, err := s.execute(ctx, &w.warrant)
	if err != nil {
		return s.refuseApproved(ctx, err, approval, decisionAttr)
	}
	signature := signatures[0]
	// Signing is deterministic, so if the log reports a different signature, that report is
	// forged.
	if w.named.Signed && attest.SHA256(signature) != w.named.Signature {
		return s.refuseApproved(ctx, refusal(bus.KindDenied, "the log names another signature on the decision at entry %d; "+
			"a signer's statement key may be stolen", w.named.Index))
	}
	report, err := attest.ApprovedSigned{
		Signer: s.key.Name(), Decision: w.named.Statement, LogIndex: w.named.Index, Certificate: d.Certificate, Signature: attest.SHA256(signature),
	}.Seal(s.key)
	if err != nil {
		return s.refuseApproved(ctx, refusal(bus.KindInternal, "%w", err))
	}
	// Spare the ledger from verifying the report's signature when it reads it in the log.
	s.ledger.Own(translog.OwnLeaf(report, s.key.VerifierKey))
	s.logger.InfoContext(ctx, "signed by approval", approval, decisionAttr, slog.String("subject", w.named.Approval.Subject()), slog.String("certificate", d.Certificate))
	return bus.SignReply{Signatures: signatures, Made: report, Certificate: w.certificate.encoded()}
}

// approvedWarrant is the [warrant], the verified permission to sign, for one approved file
// or tag.
type approvedWarrant struct {
	warrant

	named       translog.ApprovedState // the decision that the signature names
	certificate Certificate
	state       attest.State
}

// approvedWarrant looks up the decision that envelope holds in the signer's copy of the
// log, checks its approval again, and returns the warrant to sign. Since the decision, the
// approval may have been withdrawn or may have expired. An expired approval passes only if
// its signature exists already.
func (s *Signer) approvedWarrant(ctx context.Context, envelope *attest.Envelope, state attest.State) (w *approvedWarrant, err error) {
	if envelope == nil {
		return nil, refusal(bus.KindInvalid, "decision missing")
	}
	// Parsing is enough here. The decision counts only if the log has it, and the ledger verified its
	// signature when it read the entry.
	decision, err := attest.ParseApprovedDecision(envelope.Payload)
	if err != nil {
		return nil, err
	}
	statement := envelope.Digest()
	isPublished := func(v ledger.View) bool {
		_, found := v.ApprovedDecision(statement)
		return found
	}
	err = s.checkAgainstLog(ctx, isPublished, func(v ledger.View) error {
		c, err := s.openApprovedCase(v, decision.Approval, state)
		if err != nil {
			return err
		}
		d, found := v.ApprovedDecision(statement)
		if !found {
			// The log ignores a decision about a bad approval. In that case the refusal names the real cause.
			if _, err := s.verifyApproval(v, c); err != nil {
				return err
			}
			return refusal(bus.KindNotReady, "the published log has no valid decision %s about an approval", statement.Short())
		}
		w, err = s.warrantForApprovedDecision(v, c, d)
		return err
	})
	return w, err
}

// warrantForApprovedDecision makes the warrant for a logged decision.
func (s *Signer) warrantForApprovedDecision(v ledger.View, c *approvedCase, d translog.ApprovedState) (*approvedWarrant, error) {
	w := &approvedWarrant{named: d, state: c.state}
	w.Decision = blocked.DecisionOfApproval(v.Follower, d)
	w.late = d.Late
	w.advice = errors.New("approve it again")
	w.suite = c.suite.Name
	w.decided = d.Decision.Decided
	w.promisedOther = errBeingSigned
	w.checkMaySign = (*policy.Suite).MaySignApproved
	w.checkNotStopped = func(v ledger.View) error {
		if err := blocked.CheckApproval(v.Follower, d); err != nil {
			return err
		}
		return checkNamedDecision(v, w.named)
	}

	// A signature that exists already is returned again under relaxed checks (w.signed), so
	// that the log can account for the device's signature count. The signer trusts the
	// log's report of a signature only if it has promised this decision itself, because the
	// statement key of any earlier policy can write such a report.
	ownPromise, _ := s.promises.Given(d.Decision.Certificate, c.approval.SHA512)
	if ownPromise.Statement == d.Statement {
		w.signed = d.Signed || s.cache.has(w.order().cacheKey())
	}
	var err error
	if w.signed {
		w.certificate, err = s.certificateForExistingSignature(c, d.Decision.Certificate)
	} else {
		w.certificate, err = s.certificateForNewSignature(v, c, d)
	}
	if err != nil {
		return nil, err
	}
	// If the signer has promised a decision for these bytes, the signature names that
	// one.
	earlier, promised, err := s.promisedApprovedDecision(v, d.Decision.Certificate, c.approval)
	if err != nil {
		return nil, err
	}
	if promised {
		w.named = earlier
	}
	w.orders = []order{w.order()}
	return w, nil
}

// order describes the one signature over the approved bytes.
func (w *approvedWarrant) order() order {
	d, a := w.named.Decision, w.named.Approval
	return order{
		name:        a.Subject(),
		certificate: d.Certificate,
		kind:        attest.DetachedBinary,
		promise:     promise.Promise{SHA512: a.SHA512, Decision: promise.Decision{Release: d.Approval.Digest(), Statement: w.named.Statement}},
		created:     d.Decided,
		notations:   evidence.ApprovedNotations(a.Log, w.named.Statement, d, a.SHA512),
		file:        &hashedFile{state: w.state, size: a.Size},
	}
}

// checkNamedDecision returns a refusal if d, the decision that the signature over some
// bytes names, is about a withdrawn file or tag or depends on a stolen key. A new approval
// cannot help: a certificate signs the same bytes only once, and the evidence of that
// signature contains only d.
func checkNamedDecision(v ledger.View, d translog.ApprovedState) error {
	const advice = "a certificate signs the same bytes on only one decision, so approve other bytes, or rotate the key for approvals"
	if err := blocked.CheckApproval(v.Follower, d); err != nil {
		return refusal(bus.KindDenied, "%w; %s", err, advice)
	}
	if err := blocked.DecisionOfApproval(v.Follower, d).CheckNotStolen(v.Chain().Newest()); err != nil {
		return refusal(bus.KindDenied, "%w; %s", err, advice)
	}
	return nil
}

// certificateForExistingSignature returns the certificate of a signature that was made before, if
// the newest policy still lets that certificate sign by approval.
func (s *Signer) certificateForExistingSignature(c *approvedCase, fingerprint string) (Certificate, error) {
	if err := c.suite.MaySignApproved(fingerprint); err != nil {
		return Certificate{}, refusal(bus.KindDenied, "policy %d: %w", c.version.Serial, err)
	}
	certificate, usable := s.certificate(fingerprint)
	if !usable {
		return Certificate{}, s.refuseCertificate(fingerprint)
	}
	return certificate, nil
}

// certificateForNewSignature returns the certificate for a decision that is not signed yet,
// if the signer would make the same decision now. A refusal with [bus.KindConflict] advises
// the coordinator to request a new decision.
func (s *Signer) certificateForNewSignature(v ledger.View, c *approvedCase, state translog.ApprovedState) (Certificate, error) {
	if _, err := s.verifyApproval(v, c); err != nil {
		return Certificate{}, err
	}
	d := state.Decision
	// The decision must have been logged in time, and under the policy that is still the
	// newest.
	if state.Late || d.Policy != c.version.Digest {
		return Certificate{}, refusal(bus.KindConflict, "policy %d of the decision has ended; the approval must be decided again under policy %d", d.PolicySerial, c.version.Serial)
	}
	if other, signed := v.SignedByApproval(c.approval.SHA512, d.Certificate); signed {
		return Certificate{}, refusal(bus.KindConflict, "the same bytes were signed on the decision at log entry %d, and get no second signature", other.Index)
	}
	certificate, err := s.approvedCertificate(c.suite, c.at)
	if err != nil {
		return Certificate{}, err
	}
	if certificate.fingerprint() != d.Certificate {
		return Certificate{}, refusal(bus.KindConflict, "the decision names certificate %s, but %s signs; the approval must be decided again", d.Certificate, certificate.fingerprint())
	}
	return certificate, nil
}

// promisedApprovedDecision returns the decision that the signer has promised for the
// certificate's signature over the bytes that a approves. promised is false if there is no
// promise, or if its decision was lost when the log was restored from a backup. It returns
// a refusal if the promised decision is not in the log, was logged after its policy had
// ended, or fails [checkNamedDecision].
func (s *Signer) promisedApprovedDecision(v ledger.View, certificate string, a attest.SigningApproval) (d translog.ApprovedState, promised bool, _ error) {
	p, promised := s.promises.Given(certificate, a.SHA512)
	if !promised || v.Lost(p.Statement) {
		return d, false, nil
	}
	d, found := v.ApprovedDecision(p.Statement)
	if !found || d.Late {
		return d, true, refusal(bus.KindDenied, "%s: its one signature by certificate %s names decision %s, %s", a.Subject(), certificate, p.Statement, notInThisLog)
	}
	return d, true, checkNamedDecision(v, d)
}

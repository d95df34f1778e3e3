package translog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Errors that stop a [Follower], which reads and verifies the log entry by entry.
var (
	// ErrMissingBody indicates that the log's server did not return an envelope that an
	// entry refers to, or returned a different one. The entry's meaning is then unknown, so
	// no later entry may be read until the envelope is available.
	ErrMissingBody = errors.New("body missing")
	// ErrOldPolicy indicates that an entry cannot be verified, because it refers to a
	// policy older than the oldest known one. Start the follower with an older policy.
	ErrOldPolicy = errors.New("entry is under a policy older than the pinned one")
	// ErrForked indicates that the log signed entries other than those that were read, or
	// signed two different histories. Stop and investigate.
	ErrForked = errors.New("log is forked")
)

// problem is the error for an entry that breaks a rule. The follower stores it in the fact
// and continues. It does not apply the entry, but remembers a rejected decision and a
// conflict between two policies. Every other error stops the follower, because the entry's
// meaning is then unknown.
type problem struct{ why string }

func (p problem) Error() string { return p.why }

// problemf returns a [problem]. It sanitizes the text, which may quote untrusted parts of
// the entry.
func problemf(format string, args ...any) error {
	return problem{attest.CleanReason(fmt.Errorf(format, args...).Error())}
}

// Read verifies e, which must be the next entry, and returns its fact (the summary that the
// follower keeps) without changing the follower. An entry that breaks a rule is not an
// error: the reason is in [Fact].Problem. Errors can wrap [ErrMissingBody], [ErrOldPolicy],
// [policy.ErrOtherChain] or [policy.ErrUnreadable].
func (f *Follower) Read(e Entry) (Fact, error) {
	if e.Index != f.Size() {
		return Fact{}, fmt.Errorf("log entry %d where entry %d is next", e.Index, f.Size())
	}
	if len(e.Leaf) == 0 || len(e.Leaf) > MaxLeaf {
		return Fact{}, malformed("log entry %d: leaf of %d bytes, 1 to %d allowed", e.Index, len(e.Leaf), MaxLeaf)
	}
	fact := Fact{Leaf: attest.Digest(LeafHash(e.Leaf)), Kind: KindForeign}
	err := f.read(&e, &fact)
	var p problem
	switch {
	case errors.As(err, &p):
		fact.Problem = p.why
	case err != nil:
		return Fact{}, fmt.Errorf("log entry %d: %w", e.Index, err)
	}
	return fact, nil
}

// read checks that the entry's leaf matches its envelope, and then fills in fact with the
// read method for the statement's type.
func (f *Follower) read(e *Entry, fact *Fact) error {
	body, signature, spki, err := openLeaf(e.Leaf)
	if err != nil {
		return problemf("%w", err)
	}
	if !isEnvelopeOfLeaf(e.Envelope, body, signature) {
		return fmt.Errorf("%w: statement %s", ErrMissingBody, body.Short())
	}
	r := entryReader{f: f, entry: e, fact: fact, spki: spki}
	readers := map[string]func() error{
		attest.OpeningType:        r.readOpening,
		attest.DecisionType:       r.readDecision,
		attest.SignaturesMadeType: r.readSignatures,
		attest.RecordType:         r.readRecord,
		attest.RevocationType:     r.readRevocation,
		attest.LossType:           r.readLoss,
		attest.IndexDecisionType:  r.readIndexDecision,
		attest.IndexSignedType:    r.readIndexSigned,

		attest.ApprovedDecisionType: r.readApprovedDecision,
		attest.ApprovedSignedType:   r.readApprovedSigned,
	}
	readStatement := readers[attest.PredicateType(e.Envelope.Payload)]
	if readStatement == nil || e.Envelope.PayloadType != attest.StatementType {
		return problemf("statement of a type that does not belong in the log")
	}
	return readStatement()
}

// isEnvelopeOfLeaf reports whether an envelope has the digest that a leaf names, and the leaf's
// signature as its only signature.
func isEnvelopeOfLeaf(e *attest.Envelope, body attest.Digest, signature []byte) bool {
	if e == nil || BodyDigest(e) != body {
		return false
	}
	return len(e.Signatures) == 1 && bytes.Equal(e.Signatures[0].Sig, signature)
}

// entryReader verifies one entry whose leaf matches its statement. Its methods fill in the
// fact, return a [problem] if the entry breaks a rule, and never change the follower.
type entryReader struct {
	f     *Follower
	entry *Entry
	fact  *Fact
	spki  []byte // the key in the leaf
}

// authenticate checks that one of policies lists the leaf's key for author, and that this
// key signed the statement. It skips the signature for a leaf that the caller trusts; see
// [Follower.Trust]. keyOf looks up author in the role that may sign this kind of statement.
//
// On success it sets the fact's Kind and Statement. Until then the Kind is [KindForeign].
func (r *entryReader) authenticate(kind Kind, author string, keyOf func(*policy.Policy, string) (attest.VerifierKey, error), policies ...*policy.Policy) error {
	i := slices.IndexFunc(policies, func(p *policy.Policy) bool {
		k, err := keyOf(p, author)
		return err == nil && bytes.Equal(k.SPKI(), r.spki)
	})
	if i < 0 {
		return problemf("%s: the policy gives %q another key than the leaf's, or none", kind, author)
	}
	k, err := keyOf(policies[i], author)
	if err != nil {
		return problemf("%s: %w", kind, err)
	}
	trusted := r.f.isTrusted != nil && r.f.isTrusted(r.fact.Leaf)
	if !trusted {
		if err := r.entry.Envelope.Verify(k); err != nil {
			return problemf("%s of %q: %w", kind, author, err)
		}
	}
	r.fact.Kind = kind
	r.fact.Statement = r.entry.Envelope.Digest()
	return nil
}

// namedPolicy returns the policy that a statement names, which must have come into force before the
// entry. what describes the statement in errors.
func (r *entryReader) namedPolicy(what string, digest attest.Digest, serial uint64) (*policy.Version, error) {
	p := &r.f.policies
	version, _ := p.findWithSuccessor(digest)
	// If no policy has been logged yet and the caller's chain begins after the named
	// policy, the entry may well be valid. The follower cannot tell, so it stops instead
	// of ignoring the entry.
	oldest := p.known.Oldest()
	predatesChain := serial < oldest.Serial && !oldest.Previous.IsZero()
	if version == nil && len(p.logged) == 0 && predatesChain {
		return nil, fmt.Errorf("%w: policy %d, but the oldest known policy is %d", ErrOldPolicy, serial, oldest.Serial)
	}
	if version == nil || version.Serial != serial {
		return nil, problemf("%s under policy %d, which is not in the log before it", what, serial)
	}
	return version, nil
}

// readOpening reads the statement with which a coordinator opens a release.
func (r *entryReader) readOpening() error {
	o, err := attest.ParseOpening(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	version, err := r.namedPolicy("opening", o.Policy, o.PolicySerial)
	if err != nil {
		return err
	}
	if err := r.authenticate(KindOpening, o.Coordinator, (*policy.Policy).CoordinatorKey, &version.Policy); err != nil {
		return err
	}
	// The opening's digest fixes the payload of the request, but not its signatures, so two readers
	// could be served different signatures. The follower therefore leaves the publisher's signature
	// to the signer, which verifies it before it decides.
	body := r.entry.body(o.Request)
	if body == nil {
		return fmt.Errorf("%w: request %s of an opening", ErrMissingBody, o.Request.Short())
	}
	request, err := attest.ParseRequest(body.Payload)
	if err != nil {
		return problemf("request of an opening: %w", err)
	}
	if _, err := version.Suite(request.Suite); err != nil {
		return problemf("request of an opening: %w", err)
	}
	if first, isLogged := r.f.Release(r.fact.Statement); isLogged {
		return problemf("opening is in the log already, at entry %d", first.Index)
	}
	git, _ := request.Recipe.Git() // zero if the release is not from Git
	r.fact.Opening = &OpeningFact{
		Request: o.Request, Policy: o.Policy, Attempt: o.Attempt,
		Publisher: request.Publisher, Suite: request.Suite, Source: request.Source, Version: request.Version,
		Tag: git.Tag, Commit: git.Commit,
	}
	return nil
}

// readDecision reads a signer's decision about a release. It rejects a second decision
// about the same release, and a decision with a file name that is already bound to other
// content or to another source.
func (r *entryReader) readDecision() error {
	d, err := attest.ParseDecision(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	release, known := r.f.Release(d.Release)
	if !known {
		return problemf("decision about release %s, whose opening is not in the log before it", d.Release.Short())
	}
	if err := r.authenticate(KindDecision, d.Signer, (*policy.Policy).SignerKey, &release.Policy.Policy); err != nil {
		return err
	}
	fact := &DecisionFact{Release: d.Release, Signer: d.Signer, Decided: d.Decided, Ground: d.Ground, Set: d.Set}
	for _, a := range d.Artifacts {
		fact.Artifacts = append(fact.Artifacts, NamedBytes(a))
	}
	// Set this before the checks below, because the follower remembers a rejected
	// decision.
	r.fact.Decision = fact
	if d.Request != release.Request || d.Policy != release.Policy.Digest || d.PolicySerial != release.Policy.Serial {
		return problemf("decision names another request or policy than the opening of release %s", d.Release.Short())
	}
	if release.Decision != nil {
		return problemf("release %s is decided already, at entry %d", d.Release.Short(), release.Decision.Index)
	}
	for _, a := range d.Artifacts {
		if err := r.f.CheckName(release.Suite, release.Source, a.Name, a.SHA256); err != nil {
			return problemf("%w", err)
		}
	}
	return r.judgeLateness(d, release)
}

// judgeLateness rejects a decision whose policy had expired or been replaced, with one
// exception, for which it sets the fact's Late instead. The exception applies if a next
// policy is in the log, the release was opened before that policy was logged, and the
// signer's key is still in force.
//
// The exception exists because earlier coordinator versions could log a decision that the
// signer made just before it learned of the next policy, and signers then signed under it.
func (r *entryReader) judgeLateness(d attest.Decision, release Release) error {
	p := &r.f.policies
	late := p.whyLate(release.Policy, d.Decided)
	if late == "" {
		return nil
	}
	_, next := p.findWithSuccessor(release.Policy.Digest)
	openedBeforeNext := next != nil && release.Index <= p.entries[next.Digest]
	if !openedBeforeNext || !r.isSignerInForce(d.Signer) {
		return problemf("decision about release %s: %s", d.Release.Short(), late)
	}
	r.fact.Late = late
	return nil
}

// isSignerInForce reports whether the policy in force lists the leaf's key for the signer
// called name.
func (r *entryReader) isSignerInForce(name string) bool {
	k, err := r.f.InForce().SignerKey(name)
	return err == nil && bytes.Equal(k.SPKI(), r.spki)
}

// readSignatures reads a signer's statement that it has signed the files of a decided release.
func (r *entryReader) readSignatures() error {
	m, err := attest.ParseSignaturesMade(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	// The admins may have replaced the signer's statement key since the decision. The signer then
	// reports with its new key, so the decision's own policy is not enough here.
	if err := r.authenticate(KindSignatures, m.Signer, (*policy.Policy).SignerKey, r.policiesSoFar()...); err != nil {
		return err
	}
	r.fact.Signatures = &SignaturesFact{Release: m.Release, Decision: m.Decision, Certificate: m.Certificate, Count: len(m.Signatures)}
	release, known := r.f.Release(m.Release)
	decided := known && release.Decision != nil
	if !decided || release.Decision.Statement != m.Decision || release.Decision.Index != m.LogIndex {
		return problemf("signatures on a decision about release %s that is not at log entry %d", m.Release.Short(), m.LogIndex)
	}
	if err := r.f.state.checkNewSignatures(m); err != nil {
		return problemf("%w", err)
	}
	return nil
}

// policiesSoFar returns all policies that have been in force, the newest first.
func (r *entryReader) policiesSoFar() []*policy.Policy {
	var all []*policy.Policy
	for _, v := range r.f.policies.soFar() {
		all = append(all, &v.Policy)
	}
	slices.Reverse(all)
	return all
}

// readRecord reads a record, the statement with which a coordinator logs the envelopes of
// other parties. These envelopes are the record's bodies. A record also commits to their
// signatures, so all readers reach the same result.
//
// It stores the entry's meaning in r.fact. An error from problemf only marks the entry as
// invalid, whereas other errors stop the follower.
func (r *entryReader) readRecord() error {
	record, err := attest.ParseRecord(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	// ParseRecord has checked that the record names at least one body, and exactly two for
	// an equivocation. An element of bodies is nil if the server did not return it.
	bodies := r.bodiesOf(record)

	// Collect the policies that may name the record's coordinator. If the record logs a
	// policy, that policy may be among them, so it is checked before the record itself.
	policies := r.policiesSoFar()
	var successorErr error // why the policy in the record does not come into force
	if record.Kind == attest.RecordPolicy && bodies[0] != nil {
		successorErr = r.f.policies.checkSuccessor(r.entry.Index, bodies[0])
		if errors.Is(successorErr, policy.ErrUnreadable) {
			// A newer program may accept this policy, and would verify all later entries
			// against it. This follower must stop, or the two would disagree about the log.
			return successorErr
		}
		if successorErr != nil && r.entry.Index == 0 {
			if err := r.f.policies.explainFirstPolicy(bodies[0]); err != nil {
				return err
			}
		}
		// A new coordinator may itself log the first policy that names it.
		if p, err := policy.Parse(bodies[0].Payload); err == nil && successorErr == nil {
			policies = append(policies, &p)
		}
	}

	// Authenticate the record before requiring its bodies. A record that fails is ignored
	// even if bodies are missing, except for a missing policy.
	if err := r.authenticate(Kind(record.Kind), record.Coordinator, (*policy.Policy).CoordinatorKey, policies...); err != nil {
		// The missing policy may be the one that names this coordinator. Readers who were served the
		// policy would accept the entry, so this follower must stop instead of ignoring it.
		if record.Kind == attest.RecordPolicy && bodies[0] == nil {
			return fmt.Errorf("%w: policy %s of a record by an unknown coordinator", ErrMissingBody, record.Bodies[0].Short())
		}
		return err
	}
	for i, b := range bodies {
		if b == nil {
			return fmt.Errorf("%w: %s %s of a record", ErrMissingBody, record.Kind, record.Bodies[i].Short())
		}
	}

	r.fact.Record = &RecordFact{Bodies: record.Bodies}
	switch record.Kind {
	case attest.RecordPolicy:
		return r.readPolicy(bodies, successorErr)
	case attest.RecordWithdrawal:
		return r.readWithdrawal(bodies)
	case attest.RecordEquivocation:
		return r.readEquivocation(bodies)
	case attest.RecordComplaint:
		return r.readComplaint(bodies[0])
	case attest.RecordApproval:
		err := r.readApproval(bodies[0])
		if err != nil {
			// A newer program may know this type of approval, and must then read it again.
			r.fact.Record.KnownTypes = approvalTypes
		}
		return err
	}
	return problemf("record of a kind that this follower does not know: %s", record.Kind)
}

// bodiesOf returns the envelopes that a record names, in the record's order. An element is nil if the
// entry lacks that envelope.
func (r *entryReader) bodiesOf(record attest.Record) []*attest.Envelope {
	bodies := make([]*attest.Envelope, len(record.Bodies))
	for i := range bodies {
		at := slices.IndexFunc(r.entry.Bodies, func(b *attest.Envelope) bool { return record.Brings(i, b) })
		if at >= 0 {
			bodies[i] = r.entry.Bodies[at]
		}
	}
	return bodies
}

// readPolicy reads the record of a policy. successorErr is the result of
// [policies.checkSuccessor].
func (r *entryReader) readPolicy(bodies []*attest.Envelope, successorErr error) error {
	if len(bodies) != 1 {
		return problemf("record of %d policies", len(bodies))
	}
	if successorErr != nil {
		r.fact.Record.Contradicts = errors.Is(successorErr, policy.ErrTwoPolicies)
		return problemf("%w", successorErr)
	}
	r.fact.Record.Policy = bodies[0]
	return r.f.policies.checkAgreesWithPin(bodies[0])
}

// readWithdrawal reads a withdrawal, with which an admin or a publisher stops a release or
// file. The author of a release's withdrawal must be in the policy in force or in the
// release's policy. The latter is allowed because a new policy can reach the log between
// the time when the coordinator accepts the withdrawal and the time when it logs the
// withdrawal.
func (r *entryReader) readWithdrawal(bodies []*attest.Envelope) error {
	if len(bodies) != 1 {
		return problemf("record of %d withdrawals", len(bodies))
	}
	w, err := attest.ParseWithdrawal(bodies[0].Payload)
	if err != nil {
		return problemf("%w", err)
	}
	r.fact.Record.Withdrawal = bodies[0]
	if !w.File.IsZero() {
		return r.readFileWithdrawal(bodies[0])
	}
	release, known := r.f.Release(w.Release)
	if !known {
		return problemf("withdrawal of release %s, whose opening is not in the log before it", w.Release.Short())
	}
	_, err = attest.OpenWithdrawal(bodies[0], r.f.InForce().AuthorKey)
	if err != nil {
		_, err = attest.OpenWithdrawal(bodies[0], release.Policy.AuthorKey)
	}
	if err != nil {
		return problemf("%w", err)
	}
	if w.Role == attest.RolePublisher && w.By != release.Publisher {
		return problemf("withdrawal by publisher %q of a release that another one requested", w.By)
	}
	r.fact.Record.Release = w.Release
	r.fact.Record.By = w.By
	r.fact.Record.Role = w.Role
	r.fact.Record.OnlyRelease = w.OnlyRelease
	return nil
}

// readFileWithdrawal reads the withdrawal of a file. Its author may be an admin of any
// policy so far, because earlier coordinator versions could log it after the policy that
// removed the author.
func (r *entryReader) readFileWithdrawal(body *attest.Envelope) error {
	var firstErr error
	for _, p := range r.policiesSoFar() {
		w, err := attest.OpenWithdrawal(body, p.AuthorKey)
		if err == nil {
			r.fact.Record.File = w.File
			r.fact.Record.Role = w.Role
			r.fact.Record.By = w.By
			return nil
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return problemf("%w", firstErr)
}

// approvalTypes is the number of statement types that [entryReader.readApproval] supports.
// Increase it with each new type; see [Fact.MayBeNewerApproval].
const approvalTypes = 3

// readApproval reads an approval, a statement by the admins that does one of these things:
//
//   - It lets an index list files or named packages without a decision (an exemption).
//   - It lets an index offer an earlier version again (a rollback).
//   - It lifts withdrawals, so that their files may be signed again, or it lifts items
//     that were lost in a restore.
//
// Only the admins of the policy in force count. If a new policy replaces them before their
// approval reaches the log, the new admins must sign it again.
func (r *entryReader) readApproval(body *attest.Envelope) error {
	// The statement has one of three types. Find out which by trying their parsers.
	if _, err := attest.ParseNameExemption(body.Payload); err == nil {
		return r.readNameExemption(body)
	}
	if _, err := attest.ParseRollback(body.Payload); err == nil {
		return r.readRollback(body)
	}
	admins := r.f.InForce().Admins
	a, err := attest.OpenApproval(body, admins.Keys, admins.Threshold)
	if err != nil {
		return problemf("%w", err)
	}
	if a.Kind == attest.ApprovalListing {
		r.fact.Record.Exempts = a.Digests
		r.setPeriodAndAdmins(body, attest.Period{At: a.At, Until: a.Until})
		return nil
	}
	// The only other kind is ApprovalLift.
	for _, d := range a.Digests {
		logged := r.f.state.findWithdrawal(d) != nil || r.f.state.losses.canLift(d)
		if !logged {
			return problemf("approval to lift withdrawal %s, which is not in the log before it", d.Short())
		}
	}
	r.fact.Record.Lifts = a.Digests
	return nil
}

// readNameExemption reads an approval that exempts packages by name.
func (r *entryReader) readNameExemption(body *attest.Envelope) error {
	inForce := r.f.InForce()
	x, err := attest.OpenNameExemption(body, inForce.Admins.Keys, inForce.Admins.Threshold)
	if err != nil {
		return problemf("%w", err)
	}
	if err := inForce.AdmitNameExemption(x); err != nil {
		return problemf("%w", err)
	}
	r.fact.Record.Suite = x.Suite
	r.fact.Record.Packages = x.Packages
	r.setPeriodAndAdmins(body, x.Period)
	return nil
}

// setPeriodAndAdmins stores the period of an exemption or rollback in the fact, with the
// names of the admins in force who signed body.
func (r *entryReader) setPeriodAndAdmins(body *attest.Envelope, period attest.Period) {
	r.fact.Record.At = period.At
	r.fact.Record.Until = period.Until
	for _, key := range body.SignedBy(r.f.InForce().Admins.Keys) {
		r.fact.Record.Admins = append(r.fact.Record.Admins, key.Name())
	}
}

// readComplaint reads a rebuilder's complaint that a decision left out its statement. As
// with a withdrawal, its author must be in the policy in force or in the release's policy.
// The record also contains a receipt and a statement as proof, which the follower does not
// verify.
func (r *entryReader) readComplaint(body *attest.Envelope) error {
	c, err := attest.ParseComplaint(body.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	release, known := r.f.Release(c.Release)
	if !known {
		return problemf("complaint about release %s, whose opening is not in the log before it", c.Release.Short())
	}
	_, err = attest.OpenComplaint(body, r.f.InForce().RebuilderKey)
	if err != nil {
		_, err = attest.OpenComplaint(body, release.Policy.RebuilderKey)
	}
	if err != nil {
		return problemf("%w", err)
	}
	r.fact.Record.Release = c.Release
	r.fact.Record.By = c.Rebuilder
	return nil
}

// readEquivocation reads the proof that one operator has voted for two different sets of artifacts in
// one release.
func (r *entryReader) readEquivocation(bodies []*attest.Envelope) error {
	unverified, err := attest.ParseRebuild(bodies[0].Payload)
	if err != nil {
		return problemf("%w", err)
	}
	release, known := r.f.Release(unverified.Release)
	if !known {
		return problemf("equivocation in release %s, whose opening is not in the log before it", unverified.Release.Short())
	}
	votes := make([]attest.Rebuild, len(bodies))
	operators := make([]string, len(bodies))
	for i, b := range bodies {
		votes[i], err = attest.OpenRebuild(b, release.Policy.RebuilderKey)
		if err != nil {
			return problemf("equivocation: %w", err)
		}
		member, err := release.Policy.Rebuilder(votes[i].Rebuilder)
		if err != nil {
			return problemf("equivocation: %w", err)
		}
		operators[i] = member.Operator
	}
	a, b := votes[0], votes[1]
	bothBuilt := a.Outcome == attest.Built && b.Outcome == attest.Built
	conflicting := a.Release == b.Release && bothBuilt && a.Set != b.Set
	if !conflicting || operators[0] != operators[1] {
		return problemf("equivocation: not two votes of one operator for two sets in one release")
	}
	r.fact.Record.Release = a.Release
	r.fact.Record.By = a.Rebuilder
	return nil
}

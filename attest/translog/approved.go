package translog

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// ErrTagTaken indicates that the log already has a decision on a Git tag with the same name
// but different content.
var ErrTagTaken = errors.New("tag name is taken")

// ApprovedState is a logged decision to sign an approved file or Git tag, together with its
// signing status. Nobody rebuilds such a file. Instead, as many people as the policy
// requires sign an approval ([attest.SigningApproval]), and the signer logs a decision that
// is based on it.
type ApprovedState struct {
	Index     int64 // number of the decision's log entry, from 0
	Statement attest.Digest
	Decision  attest.ApprovedDecision
	Approval  attest.SigningApproval // the approval inside Decision
	Signed    bool                   // whether the log has a signature on it
	Signature attest.Digest          // SHA-256 of that signature's packet
	Late      bool                   // its policy had ended when it was logged, so it must not be signed
}

// approvals holds the logged decisions that are based on approvals. They are kept apart
// from releases, so that a query for reproduced files cannot return them.
type approvals struct {
	decisions  map[attest.Digest]*ApprovedState   // by the digest of the decision
	byApproval map[attest.Digest][]*ApprovedState // by the digest of the approval, in log order
	byTag      map[tagName][]*ApprovedState       // omits late decisions, which are never signed
	byCommit   map[taggedCommit][]*ApprovedState  // the same decisions as in byTag
	signed     map[signedBytes]*ApprovedState
}

// tagName is the name of a tag in a project of a suite.
type tagName struct{ suite, source, name string }

// taggedCommit is a tag name and its commit, as they appear in a release request.
type taggedCommit struct{ tag, commit string }

// signedBytes identifies a signature by the digest of the signed bytes and the
// certificate's fingerprint.
type signedBytes struct {
	sha512      attest.Digest512
	certificate string
}

func newApprovals() approvals {
	return approvals{
		decisions:  map[attest.Digest]*ApprovedState{},
		byApproval: map[attest.Digest][]*ApprovedState{},
		byTag:      map[tagName][]*ApprovedState{},
		byCommit:   map[taggedCommit][]*ApprovedState{},
		signed:     map[signedBytes]*ApprovedState{},
	}
}

func tagNameOf(a attest.SigningApproval) tagName {
	return tagName{a.Suite, policy.NormalName(a.Source), a.Name}
}

func copyState(s *ApprovedState) (ApprovedState, bool) {
	if s == nil {
		return ApprovedState{}, false
	}
	return *s, true
}

func copyStates(list []*ApprovedState) (all []ApprovedState) {
	for _, s := range list {
		all = append(all, *s)
	}
	return all
}

// ApprovedDecision returns the decision by approval with this digest, or false if the log does
// not contain it.
func (f *Follower) ApprovedDecision(statement attest.Digest) (ApprovedState, bool) {
	return copyState(f.state.approvals.decisions[statement])
}

// DecisionsOn returns the decisions on the approval with the given digest, in log order.
// There can be several if the policy changed before the signature was made.
func (f *Follower) DecisionsOn(approval attest.Digest) []ApprovedState {
	return copyStates(f.state.approvals.byApproval[approval])
}

// DecisionsOnTag returns, in log order, the decisions on tags with the same suite, source
// and name as approval a, regardless of their content. It omits late decisions, whose
// policy had ended when they were logged. Sources are compared by [policy.NormalName]. The
// result is empty if the approval is for a file, because a file has no source.
func (f *Follower) DecisionsOnTag(a attest.SigningApproval) []ApprovedState {
	return copyStates(f.state.approvals.byTag[tagNameOf(a)])
}

// DecisionsOnCommit is like [Follower.DecisionsOnTag], but selects the tags named tag that
// point to commit, in all suites and sources.
func (f *Follower) DecisionsOnCommit(tag, commit string) []ApprovedState {
	return copyStates(f.state.approvals.byCommit[taggedCommit{tag, commit}])
}

// SignedByApproval returns the decision under which certificate signed the bytes with the
// given SHA-512, or false if the log has no such signature. There is at most one such
// decision.
func (f *Follower) SignedByApproval(sha512 attest.Digest512, certificate string) (ApprovedState, bool) {
	return copyState(f.state.approvals.signed[signedBytes{sha512, certificate}])
}

// WithdrawnApproval returns a logged withdrawal that forbids signing the file or tag in a,
// or false if there is none. The withdrawal either names the file, or is an admin's
// withdrawal of a release that contains the same bytes. For withdrawals that were lost in a
// restore, see [Follower.LostWithdrawal].
func (f *Follower) WithdrawnApproval(a attest.SigningApproval) (Withdrawal, bool) {
	if w, withdrawn := f.WithdrawnFile(a.SHA256); withdrawn {
		return w, true
	}
	// No publisher requests an approved file, so no publisher's withdrawal applies.
	return f.Covered(a.SHA512, "")
}

// CheckTag checks that the tag name in approval a is free at the time now. The error wraps
// [ErrTagTaken] if [Follower.DecisionsOnTag] has a decision on a tag with different
// content. Such a decision does not block the name if its tag was withdrawn, or if it is
// unsigned and its approval has expired. CheckTag returns nil if the approval is for a
// file.
func (f *Follower) CheckTag(a attest.SigningApproval, now attest.Time) error {
	// A conflict with a signed tag takes precedence, so the search continues after this.
	var unsignedConflict error
	for _, s := range f.DecisionsOnTag(a) {
		if _, withdrawn := f.WithdrawnApproval(s.Approval); withdrawn {
			continue
		}
		if s.Approval.SHA256 == a.SHA256 {
			continue
		}
		if s.Signed {
			return fmt.Errorf("%w: %s was signed with other content (log entry %d); choose another name, or have an admin withdraw file %s",
				ErrTagTaken, a.Subject(), s.Index, s.Approval.SHA256)
		}
		if now < s.Approval.Until {
			unsignedConflict = fmt.Errorf("%w: %s is approved with other content until %v (log entry %d); choose another name, or have an admin withdraw file %s",
				ErrTagTaken, a.Subject(), s.Approval.Until, s.Index, s.Approval.SHA256)
		}
	}
	return unsignedConflict
}

// readApprovedDecision reads a decision about an approved file or tag.
//
// It fills in r.fact and does not change the follower. An error from problemf marks the
// entry as invalid. For a valid entry, [approvals.learnDecision] then applies the fact.
func (r *entryReader) readApprovedDecision() error {
	d, err := attest.ParseApprovedDecision(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	version, err := r.namedPolicy("decision by approval", d.Policy, d.PolicySerial)
	if err != nil {
		return err
	}
	if err := r.authenticate(KindApprovedDecision, d.Signer, (*policy.Policy).SignerKey, &version.Policy); err != nil {
		return err
	}
	r.fact.Approved = &ApprovedFact{r.entry.Envelope.Payload}
	a := d.Approved()
	if known, alreadyLogged := r.f.ApprovedDecision(r.fact.Statement); alreadyLogged {
		return problemf("decision about %s is in the log already, at entry %d", a.Subject(), known.Index)
	}
	if _, err := policy.FollowsApproval(version, d); err != nil {
		return problemf("policy %d does not allow the decision about %s: %w", version.Serial, a.Subject(), err)
	}
	r.fact.Late = r.f.policies.whyLate(version, d.Decided)
	if r.fact.Late != "" {
		// A late decision takes no tag name, so it cannot conflict with another decision.
		return nil
	}
	if err := r.f.CheckTag(a, d.Decided); err != nil {
		return problemf("%w", err)
	}
	return nil
}

// readApprovedSigned reads a signer's statement that it has signed an approved file or tag.
// It rejects statements that match no valid decision, and duplicates. Monitors compare the
// signing device's counter with the log, so a spare statement could hide a signature that
// was made in secret.
func (r *entryReader) readApprovedSigned() error {
	s, err := attest.ParseApprovedSigned(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	if err := r.authenticate(KindApprovedSigned, s.Signer, (*policy.Policy).SignerKey, r.policiesSoFar()...); err != nil {
		return err
	}
	r.fact.Approved = &ApprovedFact{r.entry.Envelope.Payload}
	d, known := r.f.ApprovedDecision(s.Decision)
	if !known || d.Index != s.LogIndex {
		return problemf("signature on a decision by approval that is not at log entry %d", s.LogIndex)
	}
	if d.Late {
		return problemf("signature on the late decision at log entry %d", d.Index)
	}
	if s.Certificate != d.Decision.Certificate {
		return problemf("signature by certificate %s, but the decision at log entry %d names %s", s.Certificate, d.Index, d.Decision.Certificate)
	}
	if first, alreadySigned := r.f.SignedByApproval(d.Approval.SHA512, s.Certificate); alreadySigned {
		return problemf("certificate %s has signed %s already, on the decision at log entry %d", s.Certificate, d.Approval.Subject(), first.Index)
	}
	return nil
}

// ApprovedDecision returns the decision in a fact of [KindApprovedDecision].
func (f *Fact) ApprovedDecision() (attest.ApprovedDecision, error) {
	if f.Approved == nil {
		return attest.ApprovedDecision{}, errInconsistentFact
	}
	return attest.ParseApprovedDecision(f.Approved.Payload)
}

// ApprovedSigned returns the statement in a fact of [KindApprovedSigned].
func (f *Fact) ApprovedSigned() (attest.ApprovedSigned, error) {
	if f.Approved == nil {
		return attest.ApprovedSigned{}, errInconsistentFact
	}
	return attest.ParseApprovedSigned(f.Approved.Payload)
}

// learnDecision records the decision in fact, which is at log index at.
func (x *approvals) learnDecision(at int64, fact *Fact) error {
	d, err := fact.ApprovedDecision()
	if err != nil {
		return err
	}
	if x.decisions[fact.Statement] != nil {
		return errInconsistentFact
	}
	s := &ApprovedState{Index: at, Statement: fact.Statement, Decision: d, Approval: d.Approved(), Late: fact.Late != ""}
	x.decisions[s.Statement] = s
	id := d.Approval.Digest()
	x.byApproval[id] = append(x.byApproval[id], s)
	if s.Approval.Kind == attest.ApprovedTag && !s.Late {
		name := tagNameOf(s.Approval)
		x.byTag[name] = append(x.byTag[name], s)
		tag, err := attest.ParseTag(s.Approval.Text)
		if err != nil {
			return err
		}
		commit := taggedCommit{tag.Name, tag.Commit}
		x.byCommit[commit] = append(x.byCommit[commit], s)
	}
	return nil
}

// learnSigned marks the decision that fact refers to as signed.
func (x *approvals) learnSigned(fact *Fact) error {
	signed, err := fact.ApprovedSigned()
	if err != nil {
		return err
	}
	s := x.decisions[signed.Decision]
	if s == nil {
		return errInconsistentFact
	}
	s.Signed = true
	s.Signature = signed.Signature
	x.signed[signedBytes{s.Approval.SHA512, signed.Certificate}] = s
	return nil
}

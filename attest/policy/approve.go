package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Errors of [Policy.Approve] that its callers act on.
var (
	// ErrOtherLog indicates that an approval was made for another installation.
	ErrOtherLog = errors.New("the approval is for another log")
	// ErrApprovalEnded indicates that an approval has expired.
	ErrApprovalEnded = errors.New("the approval has ended")
	// ErrApprovalEarly indicates that an approval is dated more than [Grace] in the future.
	ErrApprovalEarly = errors.New("the approval is dated in the future")
	// ErrTooFewApprovers indicates that fewer eligible approvers have signed than the
	// policy requires.
	ErrTooFewApprovers = errors.New("too few approvers")
)

// Approved is an approval together with the eligible approvers who have signed it. An
// approval is a statement by which people permit signing a file or Git tag that nobody
// rebuilt.
type Approved struct {
	Approval  attest.SigningApproval
	Approvers []string             // names, sorted and unique
	Keys      []attest.VerifierKey // the keys of Approvers, in the same order
	Threshold int                  // how many must sign
	Eligible  int                  // how many may sign
	// Envelope contains exactly one signature for each of Keys, in the same order. Publish
	// this envelope rather than the received one, because anyone who relays an approval can
	// add signatures and change key IDs.
	Envelope *attest.Envelope
}

// Approve returns an error unless the policy permits, at time at, signing the file or tag
// that the approval in e names. It does not check whether anybody has withdrawn the
// approval.
//
// Invalid or ineligible signatures are ignored, as long as enough valid signatures remain.
// On error the result is partly filled in: Approval is set if the approval could be parsed,
// and the other fields are set if it is for this log and the suite has a rule for it. The
// error wraps [ErrNotInForce] only if all other checks pass.
func (p *Policy) Approve(e *attest.Envelope, at attest.Time) (Approved, error) {
	if e == nil || e.PayloadType != attest.StatementType {
		return Approved{}, malformed("the envelope does not contain an approval")
	}
	if err := e.Check(); err != nil {
		return Approved{}, fmt.Errorf("envelope of the approval: %w", err)
	}
	a, err := attest.ParseSigningApproval(e.Payload)
	if err != nil {
		return Approved{}, err
	}
	if a.Log != p.Log.Origin {
		return Approved{Approval: a}, fmt.Errorf("%w: it names %q, and the log of policy %d is %s; approve it again with this policy",
			ErrOtherLog, clip(a.Log), p.Serial, p.Log.Origin)
	}
	eligible, err := p.Eligible(a.Suite, a.Kind)
	if err != nil {
		return Approved{Approval: a}, err
	}
	found := countApprovers(a, e, eligible)
	if at >= a.Until {
		return found, fmt.Errorf("%w: it was valid until %v, and the time is %v; the approvers must make a new one", ErrApprovalEnded, a.Until, at)
	}
	if len(found.Keys) < max(found.Threshold, 1) {
		return found, p.tooFewApproversError(e, found, eligible.Keys)
	}
	if at.Add(Grace) < a.At {
		return found, fmt.Errorf("%w: its date is %v, and the time is %v; check the clock of the first approver", ErrApprovalEarly, a.At, at)
	}
	return found, p.InForce(at)
}

// countApprovers searches e for one valid signature by each eligible key. It ignores the
// signatures' key IDs, because anyone who relays the envelope can change them.
func countApprovers(a attest.SigningApproval, e *attest.Envelope, eligible Admins) Approved {
	found := Approved{
		Approval: a, Threshold: eligible.Threshold, Eligible: len(eligible.Keys),
		Envelope: &attest.Envelope{Payload: e.Payload, PayloadType: e.PayloadType},
	}
	message := e.PAE()
	byName := func(x, y attest.VerifierKey) int { return strings.Compare(x.Name(), y.Name()) }
	for _, k := range slices.SortedFunc(slices.Values(eligible.Keys), byName) {
		i := slices.IndexFunc(e.Signatures, func(s attest.Signature) bool { return k.Verify(message, s.Sig) == nil })
		if i < 0 {
			continue
		}
		found.Approvers = append(found.Approvers, k.Name())
		found.Keys = append(found.Keys, k)
		found.Envelope.Signatures = append(found.Envelope.Signatures, attest.Signature{KeyID: k.String(), Sig: e.Signatures[i].Sig})
	}
	return found
}

// FollowsApproval checks a signer's decision d against the approval that d contains. The
// decision must name the policy v, [Policy.Approve] must accept the approval at the
// decision's time with the approvers and counts that d states, and d's certificate must be
// allowed to sign approved files. It is the counterpart of [Follows] for approvals.
//
// The signer chose the decision's time. To check against an independent clock, also call
// Approve with the time at which the log's witnesses saw the decision.
func FollowsApproval(v *Version, d attest.ApprovedDecision) (Approved, error) {
	if d.Policy != v.Digest || d.PolicySerial != v.Serial {
		return Approved{}, fmt.Errorf("it was made under policy %d with digest %s, not under policy %d with digest %s",
			d.PolicySerial, d.Policy.Short(), v.Serial, v.Digest.Short())
	}
	found, err := v.Approve(d.Approval, d.Decided)
	if err != nil {
		return found, err
	}
	if !slices.Equal(found.Approvers, d.Approvers) {
		return found, fmt.Errorf("the decision names the approvers %s, but those that count are %s", strings.Join(d.Approvers, ", "), keyNames(found.Keys))
	}
	if found.Threshold != d.Threshold || found.Eligible != d.Eligible {
		return found, fmt.Errorf("decided as %d of %d approvers, the policy says %d of %d", d.Threshold, d.Eligible, found.Threshold, found.Eligible)
	}
	suite, err := v.Suite(found.Approval.Suite)
	if err != nil {
		return found, err
	}
	return found, suite.MaySignApproved(d.Certificate)
}

// tooFewApproversError returns an error that wraps [ErrTooFewApprovers] and lists who
// signed, why the other signatures do not count, and who can still sign. It modifies
// eligible.
func (p *Policy) tooFewApproversError(e *attest.Envelope, found Approved, eligible []attest.VerifierKey) error {
	count := fmt.Sprintf("%d of the %d required signed", len(found.Keys), found.Threshold)
	if len(found.Keys) > 0 {
		count += " (" + keyNames(found.Keys) + ")"
	}
	parts := []string{count}
	message := e.PAE()
	counted := map[string]bool{}
	for _, s := range e.Signatures {
		var why string
		i := slices.IndexFunc(found.Keys, func(k attest.VerifierKey) bool { return k.Verify(message, s.Sig) == nil })
		switch {
		case i < 0:
			why = p.explainUncounted(found.Approval, message, s)
		case counted[found.Approvers[i]]:
			why = found.Approvers[i] + " signed more than once and counts once"
		default:
			counted[found.Approvers[i]] = true
			continue
		}
		if !slices.Contains(parts, why) {
			parts = append(parts, why)
		}
	}
	others := slices.DeleteFunc(eligible, func(k attest.VerifierKey) bool { return counted[k.Name()] })
	return fmt.Errorf("%w: %s; it needs %d more of: %s", ErrTooFewApprovers, strings.Join(parts, "; "), found.Threshold-len(found.Keys), keyNames(others))
}

// explainUncounted describes why s, which matches no eligible key, does not count. The
// untrusted key ID of s affects only the message.
func (p *Policy) explainUncounted(a attest.SigningApproval, message []byte, s attest.Signature) string {
	key, err := attest.ParseVerifierKey(s.KeyID)
	if err != nil {
		return "a signature is by an unknown key"
	}
	name := clip(key.Name())
	isKey := func(k attest.VerifierKey) bool { return k.Fingerprint() == key.Fingerprint() }
	people := slices.Concat(p.Admins.Keys, p.Approvers)
	switch {
	case key.Verify(message, s.Sig) != nil:
		return fmt.Sprintf("the signature of %q is not valid, so it was made for another approval or this one was changed", name)
	case slices.ContainsFunc(people, isKey):
		return fmt.Sprintf("%q may not approve %ss for suite %s in policy %d", name, a.Kind, a.Suite, p.Serial)
	case slices.ContainsFunc(p.Stolen, func(s Stolen) bool { return isKey(s.Key) }):
		return fmt.Sprintf("policy %d declares the key of %q stolen", p.Serial, name)
	case hasName(people, key.Name()):
		return fmt.Sprintf("policy %d has another key for %q", p.Serial, name)
	}
	return fmt.Sprintf("%q was removed or never was an approver: policy %d does not have the key", name, p.Serial)
}

// ApprovalRule defines who may approve signing a file or tag that was not rebuilt, and how
// many of them must approve. The signer then signs the file or tag with a certificate whose
// use is [UseApproved].
type ApprovalRule struct {
	Approvers []string            `json:"approvers,omitzero"` // names of admins or approvers; absent: all admins
	Kind      attest.ApprovedKind `json:"kind"`
	Threshold int                 `json:"threshold,omitzero"` // absent: the admins' threshold
}

// ErrNoApprovalRule indicates that a suite has no approval rule for the requested kind.
var ErrNoApprovalRule = errors.New("no rule for approvals")

// ApprovalRule returns the suite's rule for a kind, or nil if it has none.
func (s *Suite) ApprovalRule(kind attest.ApprovedKind) *ApprovalRule {
	if i := slices.IndexFunc(s.Approvals, func(r ApprovalRule) bool { return r.Kind == kind }); i >= 0 {
		return &s.Approvals[i]
	}
	return nil
}

// Eligible returns the keys that may sign an approval of the given kind for suite, and how
// many of them must sign. The type [Admins] serves only as a pair of keys and threshold;
// the keys need not be admins' keys. Errors wrap [ErrUnknown] or [ErrNoApprovalRule].
func (p *Policy) Eligible(suite string, kind attest.ApprovedKind) (Admins, error) {
	s, err := p.Suite(suite)
	if err != nil {
		return Admins{}, err
	}
	rule := s.ApprovalRule(kind)
	if rule == nil {
		return Admins{}, fmt.Errorf("suite %s has %w of %ss in policy %d; the admins add one with: reprosign approvals enable --suite %s --%ss",
			s.Name, ErrNoApprovalRule, kind, p.Serial, s.Name, kind)
	}
	return p.eligible(rule), nil
}

// eligible returns the keys and the threshold of rule. Each defaults to that of the admins.
// Names that are not in the policy are skipped.
func (p *Policy) eligible(rule *ApprovalRule) Admins {
	keys := slices.Clone(p.Admins.Keys)
	if rule.Approvers != nil {
		keys = slices.DeleteFunc(append(keys, p.Approvers...), func(k attest.VerifierKey) bool { return !slices.Contains(rule.Approvers, k.Name()) })
	}
	return Admins{Keys: keys, Threshold: cmp.Or(rule.Threshold, p.Admins.Threshold)}
}

// usesApprovals reports whether the policy has approvers, rules for approvals or their certificates.
func (p *Policy) usesApprovals() bool {
	return p.Approvers != nil || slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.Approvals != nil || s.ApprovedCertificates() != nil })
}

// checkApprovers refuses an approver with an admin's name, because a rule could not tell the two
// apart. [Policy.checkKeys] compares names only within one role.
func (p Policy) checkApprovers() error {
	if p.Approvers == nil {
		return nil
	}
	if err := checkCount("approvers", len(p.Approvers), 1, MaxApprovers); err != nil {
		return err
	}
	for _, k := range p.Approvers {
		if hasName(p.Admins.Keys, k.Name()) {
			return malformed("approver %q has the name of an admin; a rule can name an admin who is not listed under approvers", clip(k.Name()))
		}
	}
	return nil
}

// checkApprovals validates the approval rules of s, and its certificates with the use
// [UseApproved].
func (p Policy) checkApprovals(s *Suite) error {
	certificates := s.ApprovedCertificates()
	if len(certificates) > MaxApprovedCertificates {
		return malformed("%d certificates have use %s, must be one, or two while its key is replaced", len(certificates), UseApproved)
	}
	if len(certificates) > 1 && certificates[0].Fingerprint == certificates[1].Fingerprint {
		return malformed("certificate %s is listed twice for use %s", certificates[0].Fingerprint, UseApproved)
	}
	if s.Approvals == nil {
		return nil
	}
	if len(s.Approvals) == 0 {
		return malformed("approvals has no rule; leave it out")
	}
	if len(certificates) == 0 {
		return malformed("approvals require a certificate with use: %s, which signs nothing else", UseApproved)
	}
	for i := range s.Approvals {
		rule := &s.Approvals[i]
		if !slices.Contains(attest.ApprovedKinds(), rule.Kind) {
			return malformed("approvals: kind %q, expected one of %v", clip(string(rule.Kind)), attest.ApprovedKinds())
		}
		// ApprovalRule returns the first rule of a kind, so another pointer means a
		// duplicate.
		if s.ApprovalRule(rule.Kind) != rule {
			return malformed("approvals: two rules are of kind %s", rule.Kind)
		}
		if err := p.checkApprovalRule(rule); err != nil {
			return fmt.Errorf("approval of %ss: %w", rule.Kind, err)
		}
	}
	return nil
}

func (p Policy) checkApprovalRule(rule *ApprovalRule) error {
	eligible := p.eligible(rule)
	if rule.Approvers != nil {
		// The envelope must have room for one signature by each approver.
		if err := checkCount("approvers", len(rule.Approvers), 1, attest.MaxSignatures); err != nil {
			return err
		}
		if err := checkList("approver", rule.Approvers, attest.CheckName); err != nil {
			return err
		}
	}
	for _, name := range rule.Approvers {
		if !hasName(eligible.Keys, name) {
			return malformed("%q is neither an admin nor an approver of the policy", name)
		}
	}
	k, n := eligible.Threshold, len(eligible.Keys)
	if k > n && rule.Threshold == 0 {
		return malformed("the admins' threshold of %d applies, but the rule names %s; give it a threshold", k, plural(n, "approver", "approvers"))
	}
	if k < 1 || k > n {
		return malformed("threshold %d of %s", k, plural(n, "approver", "approvers"))
	}
	if k < secureThreshold && !p.Insecure {
		return malformed("threshold %d, at least %d needed unless the policy is insecure", k, secureThreshold)
	}
	return nil
}

func hasName(keys []attest.VerifierKey, name string) bool {
	return slices.ContainsFunc(keys, func(k attest.VerifierKey) bool { return k.Name() == name })
}

// approvalSentence describes rule in plain English, for [Policy.SuiteSentences].
func (p *Policy) approvalSentence(rule *ApprovalRule) string {
	eligible := p.eligible(rule)
	who := "approver"
	if rule.Approvers == nil {
		who = "admin"
	}
	what := "A file"
	if rule.Kind == attest.ApprovedTag {
		what = "A Git tag"
	}
	return fmt.Sprintf("%s is signed without a rebuild when it is approved by %d of %s: %s.",
		what, eligible.Threshold, plural(len(eligible.Keys), who, who+"s"), keyNames(eligible.Keys))
}

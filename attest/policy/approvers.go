package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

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

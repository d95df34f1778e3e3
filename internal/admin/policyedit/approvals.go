package policyedit

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// AddApproved gives suite its first certificate for approved files and tags, which are
// signed on the word of several people instead of a rebuild. It does not add the rule that
// says who may approve; [SetApprovalRule] does.
func AddApproved(p *policy.Policy, suite string, key Signing) error {
	s, err := p.Suite(suite)
	if err != nil {
		return err
	}
	if existing := s.ApprovedCertificates(); existing != nil {
		return failure.Advise(failure.Usagef("suite %s signs what is approved with certificate %s already", s.Name, existing[0].Fingerprint),
			"to replace it, begin with reprosign policy edit --add-certificate NEW.asc --beside %s", existing[0].Fingerprint)
	}
	c, err := key.entry(p, policy.UseApproved, "")
	if err != nil {
		return err
	}
	s.Certificates = append(s.Certificates, c)
	return nil
}

// NewApprovalRule returns a rule that lets threshold of the people in names approve. If
// names is empty, the rule applies to all admins. A threshold of 0 means a majority of
// names or, without names, as many admins as must sign a policy.
func NewApprovalRule(kind attest.ApprovedKind, names []string, threshold int) policy.ApprovalRule {
	if len(names) == 0 {
		return policy.ApprovalRule{Kind: kind, Threshold: threshold}
	}
	return policy.ApprovalRule{Approvers: slices.Clone(names), Kind: kind, Threshold: cmp.Or(threshold, majority(len(names)))}
}

// SetApprovalRule adds rule to suite, or replaces the suite's rule of the same kind.
func SetApprovalRule(p *policy.Policy, suite string, rule policy.ApprovalRule) error {
	s, err := p.Suite(suite)
	if err != nil {
		return err
	}
	for _, name := range rule.Approvers {
		if indexOf(people(p), name) < 0 {
			return failure.Advise(failure.Usagef("the policy has no admin or approver %q; it has %s", name, words.Names(people(p))),
				"--approver adds the public key of a new approver")
		}
	}
	if old := s.ApprovalRule(rule.Kind); old != nil {
		*old = rule
	} else {
		s.Approvals = append(s.Approvals, rule)
	}
	return nil
}

// Approvals is a change of one suite's approval rules. A rule says who may approve one kind
// of object, "file" or "tag", and how many of them must.
type Approvals struct {
	Suite  string   // may be empty if only one suite has a certificate for approvals
	Set    []string // KIND, or KIND=[THRESHOLD:][NAME,NAME…]
	Remove []string // kinds whose rules are removed
}

// IsZero reports whether nothing is to be changed.
func (a Approvals) IsZero() bool { return len(a.Set)+len(a.Remove) == 0 }

// Apply is a [Change]. Run it after the changes to admins and approvers: even if a is zero,
// it fails if those changes have left a rule of any suite with too few approvers.
func (a Approvals) Apply(p *policy.Policy) error {
	if !a.IsZero() {
		if err := a.change(p); err != nil {
			return err
		}
		// The change may allow the policy to drop its insecure flag.
		adjustAdminsAndInsecure(p, 0)
	}
	for s, rule := range approvalRules(p) {
		if e := eligible(p, s, rule); len(e.Keys) < e.Threshold {
			return failure.Advise(
				failure.Usagef("suite %s would require %s for a %s, and only %d could approve", s.Name, words.Count(e.Threshold, "approver"), rule.Kind, len(e.Keys)),
				"in the same command, name enough with --suite %s --approval %s=NAME,NAME, or remove the rule with --suite %[1]s --remove-approval %[2]s", s.Name, rule.Kind)
		}
	}
	return nil
}

func (a Approvals) change(p *policy.Policy) error {
	s, err := approvingSuite(p, a.Suite)
	if err != nil {
		return err
	}
	for _, kind := range a.Remove {
		if s.ApprovalRule(attest.ApprovedKind(kind)) == nil {
			return failure.Advise(failure.Usagef("--remove-approval: suite %s has no rule of kind %q", s.Name, kind), "the kinds are file and tag; reprosign policy show prints the rules")
		}
		s.Approvals = without(s.Approvals, func(r policy.ApprovalRule) bool { return string(r.Kind) == kind })
	}
	for _, arg := range a.Set {
		rule, ok := parseApprovalRule(arg)
		if !ok {
			return failure.Advise(failure.Usagef("--approval %q is not of the form KIND[=[THRESHOLD:]NAME,NAME]", arg),
				"the kinds are file and tag: --approval file lets the admins approve files, and --approval tag=2:admin-1,approver-1,approver-2 lets any two of these three approve tags")
		}
		if err := SetApprovalRule(p, s.Name, rule); err != nil {
			return err
		}
	}
	return nil
}

func parseApprovalRule(arg string) (rule policy.ApprovalRule, ok bool) {
	word, approvers, hasValue := strings.Cut(arg, "=")
	kind := attest.ApprovedKind(word)
	if !slices.Contains(attest.ApprovedKinds(), kind) || hasValue && approvers == "" {
		return rule, false
	}
	threshold := 0
	if number, rest, found := strings.Cut(approvers, ":"); found {
		n, err := strconv.Atoi(number)
		if err != nil || n < 1 {
			return rule, false
		}
		threshold = n
		approvers = rest
	}
	var names []string
	if approvers != "" {
		names = strings.Split(approvers, ",")
	}
	return NewApprovalRule(kind, names, threshold), true
}

// approvingSuite returns the named suite, which must have a certificate for approved files
// and tags. If name is empty, it returns the only such suite.
func approvingSuite(p *policy.Policy, name string) (*policy.Suite, error) {
	var names []string
	for i := range p.Suites {
		if p.Suites[i].ApprovedCertificates() != nil {
			names = append(names, p.Suites[i].Name)
		}
	}
	const advice = "reprosign approvals enable creates the certificate and the first rule"
	switch {
	case name != "":
	case len(names) == 0:
		return nil, failure.Advise(failure.Usagef("no suite has a certificate for approved files and tags"), advice)
	case len(names) > 1:
		return nil, failure.Usagef("--suite must name the suite whose rule changes: %s", strings.Join(names, ", "))
	default:
		name = names[0]
	}
	s, err := p.Suite(name)
	if err != nil {
		return nil, failure.Usagef("--suite: %w", err)
	}
	if !slices.Contains(names, name) {
		return nil, failure.Advise(failure.Usagef("suite %s has no certificate for approved files and tags", name), advice)
	}
	return s, nil
}

// approvalRules yields every rule for approvals with its suite.
func approvalRules(p *policy.Policy) iter.Seq2[*policy.Suite, *policy.ApprovalRule] {
	return func(yield func(*policy.Suite, *policy.ApprovalRule) bool) {
		for i := range p.Suites {
			for j := range p.Suites[i].Approvals {
				if !yield(&p.Suites[i], &p.Suites[i].Approvals[j]) {
					return
				}
			}
		}
	}
}

// eligible returns the keys that may approve under rule, and how many of them must.
func eligible(p *policy.Policy, s *policy.Suite, rule *policy.ApprovalRule) policy.Admins {
	e, _ := p.Eligible(s.Name, rule.Kind) // cannot fail: s and rule come from p
	return e
}

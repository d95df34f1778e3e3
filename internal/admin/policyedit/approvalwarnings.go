package policyedit

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// approvalWarnings returns warnings about the approval rules of p, and about approvers that
// no rule names. An approval rule says which people, and how many of them, can have a file
// or Git tag signed without a rebuild.
func approvalWarnings(p *policy.Policy) (warnings []string) {
	add := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	named := map[string]bool{}
	for s, rule := range approvalRules(p) {
		for _, name := range rule.Approvers {
			named[name] = true
		}
		// Warn if all approvers must sign. Skip a rule that names neither approvers nor a
		// threshold: it uses the admins' quorum, which has a warning of its own.
		if group := eligible(p, s, rule); len(group.Keys) == group.Threshold && group.Threshold > 1 && (rule.Approvers != nil || rule.Threshold != 0) {
			add("suite %s requires all %d approvers of %ss: if one is unavailable, no %[3]s is approved", s.Name, group.Threshold, rule.Kind)
		}
		for other, otherRule := range approvalRules(p) {
			if bypasses(p, other, otherRule, s, rule) {
				add("the approvers of %ss for suite %s can obtain a signature that gpg and git accept for a %s of suite %s, whose rule is stricter; "+
					"give both the same rule, or use suites with keys of their own", otherRule.Kind, other.Name, rule.Kind, s.Name)
			}
		}
	}
	for _, k := range p.Approvers {
		if !named[k.Name()] {
			add("approver %s can approve nothing, because no rule has that name; reprosign policy edit --approval sets a rule", k.Name())
		}
	}
	return warnings
}

// bypasses reports whether the approvers of fromRule can obtain a signature by the key of
// toRule without satisfying toRule. A rule for files can bypass a rule for tags, because
// the signer sees only the hash state of a file, and the file may be the text of a tag. It
// returns false if the approvers form a quorum of admins, who could change the policy
// anyway.
func bypasses(p *policy.Policy, from *policy.Suite, fromRule *policy.ApprovalRule, to *policy.Suite, toRule *policy.ApprovalRule) bool {
	sameKey := slices.ContainsFunc(from.ApprovedCertificates(), func(c policy.Certificate) bool { return to.MaySignApproved(c.Fingerprint) == nil })
	// A bypass needs a shared key, and either rules of the same kind or a fromRule for files.
	if !sameKey || fromRule.Kind != toRule.Kind && fromRule.Kind != attest.ApprovedFile {
		return false
	}
	group := eligible(p, from, fromRule)
	return !satisfies(group, eligible(p, to, toRule)) && !satisfies(group, p.Admins)
}

// satisfies reports whether every quorum of group is also a quorum of other.
func satisfies(group, other policy.Admins) bool {
	// In the worst case, a quorum of group includes all its members that other lacks.
	outsiders := slices.DeleteFunc(slices.Clone(group.Keys), func(k attest.VerifierKey) bool { return indexOf(other.Keys, k.Name()) >= 0 })
	return group.Threshold-len(outsiders) >= other.Threshold
}

// changedUses returns a warning for each certificate in both policies that starts or stops
// signing approved files and tags.
func changedUses(before, after *policy.Policy) (warnings []string) {
	for i := range after.Suites {
		for _, c := range after.Suites[i].Certificates {
			wasForApprovals := before.ApprovedUses(c.Fingerprint) > 0
			if Uses(before, c.Fingerprint) > 0 && wasForApprovals != (c.Use == policy.UseApproved) {
				warnings = append(warnings, fmt.Sprintf("certificate %s changes its use to %s: users who trust it can no longer tell from the key "+
					"what was rebuilt and what was only approved; use a new key instead", c.Fingerprint, c.Use))
			}
		}
	}
	return slices.Compact(warnings)
}

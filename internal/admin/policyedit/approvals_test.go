package policyedit_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

// approving returns a policy in which two of three approvers approve files and tags, and the
// fingerprint of the certificate for that.
func approving(t *testing.T) (p *policy.Policy, fingerprint string) {
	t.Helper()
	p = new(evidencetest.New(t, evidencetest.Options{Approvals: true}).Policy)
	return p, p.Suites[0].ApprovedCertificates()[0].Fingerprint
}

func expectError(t *testing.T, err error, says string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("got %v, expected %q", err, says)
	}
}

func apply(t *testing.T, p *policy.Policy, changes ...policyedit.Change) {
	t.Helper()
	if err := policyedit.All(append(changes, func(p *policy.Policy) error { return p.Check() })...)(p); err != nil {
		t.Fatal(err)
	}
}

func TestNoKeySignsBothWhatIsApprovedAndSomethingElse(t *testing.T) {
	t.Parallel()
	p, approved := approving(t)
	const both = "cannot sign both"
	expectError(t, policyedit.AddSuite(p, "testing", p.Suites[0], nil, policyedit.Signing{Fingerprint: approved, Shared: true}), both)
	addSuiteLikeTheFirst(t, p, false)
	if s := p.Suites[1]; s.Approvals != nil || s.ApprovedCertificates() != nil {
		t.Errorf("a new suite signs by approval: %+v", s)
	}
	expectError(t, policyedit.AddApproved(p, "testing", policyedit.Signing{Fingerprint: p.Suites[0].Certificates[0].Fingerprint, Shared: true}), both)
	expectError(t, policyedit.AddApproved(p, "testing", policyedit.Signing{Fingerprint: approved}), "another use")
	expectError(t, policyedit.AddApproved(p, "stable", policyedit.Signing{Fingerprint: strings.Repeat("B", 40)}), "already")
	expectError(t, policyedit.AddCertificate(p, approved, p.Suites[0].Certificates[0].Fingerprint), "already")
	apply(t, p, func(p *policy.Policy) error {
		return policyedit.AddApproved(p, "testing", policyedit.Signing{Fingerprint: approved, Shared: true})
	})
	expectError(t, policyedit.Approvals{Set: []string{"file"}}.Apply(p), "--suite must name the suite whose rule changes: stable, testing")
}

func TestAnApprovedCertificateIsRotatedAndStaysWhileARuleNeedsIt(t *testing.T) {
	t.Parallel()
	p, old := approving(t)
	next := strings.Repeat("B", 40)
	remove := func(fingerprint string) policyedit.Change {
		return func(p *policy.Policy) error {
			return policyedit.RemoveCertificate(p, fingerprint, func(string) error { return nil })
		}
	}
	expectError(t, remove(old)(p), "only certificate for the approved files and tags of suite stable")
	apply(t, p, func(p *policy.Policy) error { return policyedit.AddCertificate(p, next, old) })
	if got := p.Suites[0].ApprovedCertificates(); len(got) != 2 || got[0].Fingerprint != old {
		t.Errorf("during the rotation: %+v", got)
	}
	apply(t, p, remove(old), policyedit.Approvals{Remove: []string{"file", "tag"}}.Apply, remove(next))
}

func TestWhoeverLeavesIsTakenOutOfRulesThatKeepTheirThresholds(t *testing.T) {
	t.Parallel()
	p, _ := approving(t)
	p.Admins.Keys = append(p.Admins.Keys, evidencetest.Ed25519Key(t, "admin", "admin-3").VerifierKey)
	apply(t, p, policyedit.Approvals{Set: []string{"tag=admin-3,approver-1,approver-2,approver-3"}}.Apply, policyedit.Operators{RemoveAdmins: []string{"admin-3"}}.Apply)
	if got := fmt.Sprint(p.Suites[0].Approvals[1]); got != "{[approver-1 approver-2 approver-3] tag 3}" {
		t.Errorf("the rule is %s", got)
	}
	all := policyedit.Operators{RemoveApprovers: []string{"approver-1", "approver-2", "approver-3"}}
	expectError(t, policyedit.All(all.Apply, policyedit.Approvals{}.Apply)(p), "would require 2 approvers for a file, and only 0 could approve")
}

func TestAPolicyIsInsecureOnlyWhileOneApproverIsEnough(t *testing.T) {
	t.Parallel()
	p, _ := approving(t)
	p.Insecure = true
	for _, c := range []struct {
		rule     string
		insecure bool
	}{{"file=1:", true}, {"file", false}} {
		apply(t, p, policyedit.Approvals{Set: []string{c.rule}}.Apply)
		if p.Insecure != c.insecure {
			t.Errorf("with %s, insecure is %t", c.rule, p.Insecure)
		}
	}
}

func TestAdminsAreWarnedOfWeakRulesForApprovals(t *testing.T) {
	t.Parallel()
	rules := func(set ...string) policyedit.Change { return policyedit.Approvals{Suite: "stable", Set: set}.Apply }
	for _, c := range []struct {
		change   policyedit.Change
		expected string
	}{
		{rules("file"), ""},
		{rules("file=3:approver-1,approver-2,approver-3"), "requires all 3 approvers of files"},
		{rules("file", "tag=admin-1,approver-1,approver-2"), "approver approver-3 can approve nothing"},
		{rules("tag"), "the approvers of files for suite stable can obtain a signature that gpg and git accept for a tag of suite stable"},
		{func(p *policy.Policy) error {
			shared := policyedit.Signing{Fingerprint: p.Suites[0].Certificates[1].Fingerprint, Shared: true}
			addSuiteLikeTheFirst(t, p, false)
			p.Suites[1].Approvals = []policy.ApprovalRule{{Kind: attest.ApprovedFile}}
			return policyedit.AddApproved(p, "testing", shared)
		}, "accept for a file of suite testing"},
		{func(p *policy.Policy) error {
			c := p.Suites[0].Certificates
			c[0].Fingerprint, c[1].Fingerprint = strings.Repeat("B", 40), c[0].Fingerprint
			return nil
		}, "changes its use to approved"},
	} {
		before, _ := approving(t)
		after, _ := approving(t)
		apply(t, after, c.change)
		got := policyedit.ChangeWarnings(*before, *after)
		if len(got) != min(len(c.expected), 1) || !strings.Contains(fmt.Sprint(got), c.expected) {
			t.Errorf("got %q, expected %q", got, c.expected)
		}
	}
}

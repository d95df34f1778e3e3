package policydiff

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestAdminsSeeWhoCanApproveWhateverMemberChanges(t *testing.T) {
	t.Parallel()
	key := func(name string) attest.VerifierKey { return evidencetest.Ed25519Key(t, "new", name).VerifierKey }
	approving := func() *policy.Policy {
		p := evidencetest.New(t, evidencetest.Options{Approvals: true}).Policy
		p.Suites[0].Approvals[0] = policy.ApprovalRule{Kind: attest.ApprovedFile}
		return &p
	}
	const (
		file = "suite stable: a file is signed without a rebuild when "
		tag  = "suite stable: a tag is signed without a rebuild when "
		team = "2 of approver-1, approver-2, approver-3"
	)
	for _, c := range []struct {
		change   func(p *policy.Policy, tags *policy.ApprovalRule)
		expected []string
	}{
		{
			func(p *policy.Policy, _ *policy.ApprovalRule) { p.Admins.Keys = append(p.Admins.Keys, key("admin-3")) },
			[]string{"! " + file + "2 of admin-1, admin-2, admin-3 approve, instead of 2 of admin-1, admin-2"},
		},
		{
			func(p *policy.Policy, _ *policy.ApprovalRule) { p.Admins.Threshold = 1 },
			[]string{"! " + file + "1 of admin-1, admin-2 approve, instead of 2 of admin-1, admin-2"},
		},
		{
			func(p *policy.Policy, _ *policy.ApprovalRule) { p.Approvers[1] = key("approver-2") },
			[]string{"! " + tag + team + " approve, with new keys of approver-2"},
		},
		{
			func(_ *policy.Policy, r *policy.ApprovalRule) { r.Approvers = r.Approvers[1:] },
			[]string{"suite stable, approval of tags: approvers loses approver-1", tag + "2 of approver-2, approver-3 approve, instead of " + team},
		},
		{
			func(_ *policy.Policy, r *policy.ApprovalRule) { r.Approvers, r.Threshold = nil, 0 },
			[]string{
				"! suite stable, approval of tags: approvers changes from approver-1, approver-2, approver-3 to all admins",
				"! " + tag + "2 of admin-1, admin-2 approve, instead of " + team,
				"suite stable, approval of tags: threshold changes from 2 to the admins' threshold",
			},
		},
		{
			func(p *policy.Policy, _ *policy.ApprovalRule) { p.Suites[0].Approvals = p.Suites[0].Approvals[1:] },
			[]string{"suite stable: approval of files is removed"},
		},
	} {
		after := approving()
		c.change(after, &after.Suites[0].Approvals[1])
		shown := slices.DeleteFunc(lines(Compare(approving(), after)), func(line string) bool { return !strings.Contains(line, "suite stable") })
		if !slices.Equal(shown, c.expected) {
			t.Errorf("got %q, expected %q", shown, c.expected)
		}
	}
}

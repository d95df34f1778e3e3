package policy_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestInvalidApproversAndRulesAreRefused(t *testing.T) {
	t.Parallel()
	approved := func(digit string) policy.Certificate {
		return policy.Certificate{Fingerprint: strings.Repeat(digit, 40), Use: policy.UseApproved, Shared: true}
	}
	for says, change := range map[string]func(*policy.Policy, *policy.Suite){
		"approvers: 0 entries":      func(p *policy.Policy, _ *policy.Suite) { p.Approvers = p.Approvers[:0] },
		"has the name of an admin":  func(p *policy.Policy, _ *policy.Suite) { p.Approvers[0] = approver("bob").VerifierKey },
		"has the same key as admin": func(p *policy.Policy, _ *policy.Suite) { p.Approvers[0] = edKey("emil", "admin bob").VerifierKey },
		"two keys of role approver": func(p *policy.Policy, _ *policy.Suite) { p.Approvers[0] = edKey("dora", "other").VerifierKey },
		`approver "emil": key is`:   func(p *policy.Policy, _ *policy.Suite) { p.Approvers[0] = ecKey("emil", "emil").VerifierKey },
		"is declared stolen":        func(p *policy.Policy, _ *policy.Suite) { p.Stolen = []policy.Stolen{{Key: p.Approvers[0]}} },
		"approvals has no rule":     func(_ *policy.Policy, s *policy.Suite) { s.Approvals = s.Approvals[:0] },
		`kind "image"`:              func(_ *policy.Policy, s *policy.Suite) { s.Approvals[0].Kind = "image" },
		"two rules are of kind tag": func(_ *policy.Policy, s *policy.Suite) { s.Approvals[0].Kind = attest.ApprovedTag },
		"files: malformed":          func(_ *policy.Policy, s *policy.Suite) { s.Approvals[0].Approvers = []string{} },
		`"dora" is listed twice`:    func(_ *policy.Policy, s *policy.Suite) { s.Approvals[1].Approvers[0] = "dora" },
		`"alpha" is neither`:        func(_ *policy.Policy, s *policy.Suite) { s.Approvals[1].Approvers[0] = "alpha" },
		"threshold 4 of 3":          func(_ *policy.Policy, s *policy.Suite) { s.Approvals[1].Threshold = 4 },
		"threshold -1 of 3":         func(p *policy.Policy, s *policy.Suite) { s.Approvals[1].Threshold, p.Insecure = -1, true },
		"at least 2 needed":         func(_ *policy.Policy, s *policy.Suite) { s.Approvals[0].Threshold = 1 },
		"give it a threshold":       func(_ *policy.Policy, s *policy.Suite) { s.Approvals[0].Approvers = []string{"dora"} },
		"require a certificate":     func(_ *policy.Policy, s *policy.Suite) { s.Certificates = s.Certificates[:1] },
		"names no index":            func(_ *policy.Policy, s *policy.Suite) { s.Certificates[1].Index = "main" },
		"3 certificates have use": func(_ *policy.Policy, s *policy.Suite) {
			s.Certificates = append(s.Certificates, approved("C"), approved("D"))
		},
		"listed twice for use": func(_ *policy.Policy, s *policy.Suite) {
			s.Certificates = append(s.Certificates[:1], approved("C"), approved("C"))
		},
		"has no other": func(_ *policy.Policy, s *policy.Suite) {
			s.Certificates = []policy.Certificate{approved("C"), approved("C")}
			s.Certificates[0].Use = policy.UseArtifacts
		},
	} {
		p := approvingPolicy()
		change(&p, &p.Suites[0])
		if err := p.Check(); !errors.Is(err, attest.ErrMalformed) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, expected %q", err, says)
		}
	}
}

func TestAnApprovedCertificateSignsNothingElse(t *testing.T) {
	t.Parallel()
	p := approvingPolicy()
	p.Suites[0].Certificates[1].Shared = true
	other := p.Suites[0]
	other.Name, other.Certificates = "testing", slices.Clone(other.Certificates)
	other.Certificates[0].Fingerprint = strings.Repeat("C", 40)
	p.Suites = append(p.Suites, other)
	if err := p.Check(); err != nil {
		t.Fatalf("shared between suites: %v", err)
	}
	if suites, indexes := p.Uses(approvedKey); suites+indexes != 0 || p.ApprovedUses(approvedKey) != 2 {
		t.Errorf("it signs for %d suites and %d indexes, and what is approved for %d", suites, indexes, p.ApprovedUses(approvedKey))
	}
	if err := other.MaySign(approvedKey); !strings.Contains(fmt.Sprint(err), "is for approved files and tags") {
		t.Errorf("for artifacts: %v", err)
	}
}

func TestApprovalsAreOfFormat3InYAMLAndJSON(t *testing.T) {
	t.Parallel()
	onlyApprovers, onlyCertificate := newPolicy(2, 0, "alpha", "beta"), approvingPolicy()
	onlyApprovers.Approvers, onlyCertificate.Approvers, onlyCertificate.Suites[0].Approvals = onlyCertificate.Approvers, nil, nil
	for i, p := range []policy.Policy{approvingPolicy(), onlyApprovers, onlyCertificate} {
		signed := testkit.Must(p.Encode())
		typed, parsed := testkit.Must(policy.ParseYAML(testkit.Must(p.YAML()))), testkit.Must(policy.Parse(signed))
		if p.Format() != 3 || !slices.Equal(testkit.Must(typed.Encode()), signed) || !slices.Equal(testkit.Must(parsed.Encode()), signed) {
			t.Errorf("policy %d is of format %d, or changes when it is read:\n%s", i, p.Format(), signed)
		}
	}
	// Neither may be taken for the default, which lets the admins approve.
	for _, member := range []string{"threshold: 0", "approvers: []"} {
		text := strings.Replace(string(testkit.Must(approvingPolicy().YAML())), "- kind: file", "- {kind: file, "+member+"}", 1)
		if _, err := policy.ParseYAML([]byte(text)); !strings.Contains(fmt.Sprint(err), "approval") {
			t.Errorf("%s: got %v", member, err)
		}
	}
}

func TestSentencesSayWhoApproves(t *testing.T) {
	t.Parallel()
	p := approvingPolicy()
	for _, expected := range []string{
		"These approvers are not admins: emil, dora.",
		"  A file is signed without a rebuild when it is approved by 2 of 3 admins: ann, bob, cem.",
		"  A Git tag is signed without a rebuild when it is approved by 2 of 3 approvers: ann, emil, dora.",
		"  What is approved is signed with OpenPGP key " + approvedKey + ".",
	} {
		if !slices.Contains(p.Sentences(), expected) {
			t.Errorf("%q is missing in:\n%s", expected, strings.Join(p.Sentences(), "\n"))
		}
	}
}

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

var approvedKey = strings.Repeat("B", 40)

func approver(name string) attest.SigningKey { return edKey(name, "approver "+name) }

// approvingPolicy lets the admins approve files, and two of ann, dora and emil tags.
func approvingPolicy() policy.Policy {
	p := newPolicy(2, 0, "alpha", "beta", "gamma")
	p.Approvers = []attest.VerifierKey{approver("emil").VerifierKey, approver("dora").VerifierKey}
	s := &p.Suites[0]
	s.Approvals = []policy.ApprovalRule{{Kind: attest.ApprovedFile}, {Kind: attest.ApprovedTag, Approvers: []string{"emil", "dora", "ann"}, Threshold: 2}}
	s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: approvedKey, Use: policy.UseApproved})
	return p
}

// approval is of a tag, from the time opened for one day.
func approval(t *testing.T, change func(*attest.SigningApproval), keys ...attest.SigningKey) *attest.Envelope {
	t.Helper()
	a := attest.SigningApproval{Log: "log.example.org", Suite: "stable", Reason: "release", At: opened, Until: opened.Add(day)}
	tag := attest.Tag{Commit: strings.Repeat("a", 40), Name: "v1", Tagger: "Team", Email: "team@example.org", At: opened, Zone: "+0000", Message: "release\n"}
	testkit.Check(t, a.SetTag("hello", testkit.Must(tag.Text())))
	if change != nil {
		change(&a)
	}
	e := testkit.Must(a.Seal(keys[0]))
	for _, key := range keys[1:] {
		testkit.Check(t, e.AddSignature(key))
	}
	return e
}

func ofFile(a *attest.SigningApproval) { a.Kind, a.Source, a.Text = attest.ApprovedFile, "", "" }

func TestEachEligibleApproverCountsOnce(t *testing.T) {
	t.Parallel()
	p := approvingPolicy()
	e := approval(t, nil, approver("emil"), admin("bob"), approver("emil"), approver("stranger"), approver("dora"))
	e.Signatures[0].KeyID = "anything"
	for _, at := range []attest.Time{opened.Add(-policy.Grace), opened.Add(day) - 1} {
		got, err := p.Approve(e, at)
		if err != nil || !slices.Equal(got.Approvers, []string{"dora", "emil"}) || got.Threshold != 2 || got.Eligible != 3 || got.Keys[0].Name() != "dora" {
			t.Fatalf("at %v: %+v, %v", at, got, err)
		}
		expected := approval(t, nil, approver("dora"), approver("emil"))
		if !slices.Equal(testkit.Must(got.Envelope.Encode()), testkit.Must(expected.Encode())) {
			t.Errorf("the envelope to publish has the signatures %+v", got.Envelope.Signatures)
		}
	}
	p.Admins.Threshold = 3
	got, err := p.Approve(approval(t, ofFile, admin("cem"), admin("ann"), admin("bob")), opened)
	if err != nil || got.Threshold != 3 || got.Eligible != 3 {
		t.Errorf("a rule without names and threshold: %+v, %v", got, err)
	}
}

func TestAnApprovalIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	dora, emil := approver("dora"), approver("emil")
	good := approval(t, nil, dora, emil)
	replayed := approval(t, func(a *attest.SigningApproval) { a.Reason = "another" }, dora)
	replayed.Signatures = good.Signatures
	unnamed := approval(t, nil, dora, approver("stranger"))
	unnamed.Signatures[1].KeyID = ""
	removeEmil := func(p *policy.Policy) {
		p.Approvers, p.Suites[0].Approvals[1].Approvers = p.Approvers[1:], []string{"dora", "ann"}
	}
	for name, c := range map[string]struct {
		envelope *attest.Envelope
		change   func(*policy.Policy)
		later    attest.Time // than the approval's date
		is       error
		says     string
	}{
		"no envelope":        {is: attest.ErrMalformed},
		"a policy":           {envelope: sign(t, approvingPolicy(), "ann", "bob"), is: attest.ErrMalformed},
		"no signatures":      {envelope: &attest.Envelope{Payload: good.Payload, PayloadType: good.PayloadType}, is: attest.ErrMalformed},
		"another statement":  {envelope: testkit.Must(attest.Seal(attest.StatementType, []byte("{}"), dora)), is: attest.ErrMalformed},
		"one approver":       {envelope: approval(t, nil, dora), is: policy.ErrTooFewApprovers, says: "1 of the 2 required signed (dora); it needs 1 more of: ann, emil"},
		"one approver twice": {envelope: approval(t, nil, dora, dora), is: policy.ErrTooFewApprovers, says: "dora signed more than once"},
		"one key under two names": {
			envelope: approval(t, nil, dora, edKey("emil", "approver dora")), is: policy.ErrTooFewApprovers, says: "dora signed more than once",
		},
		"an admin outside the rule": {envelope: approval(t, nil, dora, admin("bob")), is: policy.ErrTooFewApprovers, says: `"bob" may not approve tags for suite stable`},
		"the team for a file":       {envelope: approval(t, ofFile, dora, emil), is: policy.ErrTooFewApprovers, says: `"dora" may not approve files`},
		"a removed approver":        {envelope: good, change: removeEmil, is: policy.ErrTooFewApprovers, says: `"emil" was removed`},
		"a stolen key": {
			envelope: good, is: policy.ErrTooFewApprovers, says: `the key of "emil" stolen`,
			change: func(p *policy.Policy) { removeEmil(p); p.Stolen = []policy.Stolen{{Key: emil.VerifierKey}} },
		},
		"a replaced key":         {envelope: approval(t, nil, dora, edKey("emil", "old")), is: policy.ErrTooFewApprovers, says: `another key for "emil"`},
		"an unnamed key":         {envelope: unnamed, is: policy.ErrTooFewApprovers, says: "by an unknown key"},
		"replayed signatures":    {envelope: replayed, is: policy.ErrTooFewApprovers, says: "made for another approval"},
		"at its end":             {envelope: good, later: 86400, is: policy.ErrApprovalEnded},
		"before its date":        {envelope: good, later: -601, is: policy.ErrApprovalEarly},
		"an expired policy":      {envelope: good, change: func(p *policy.Policy) { p.Expires = opened }, is: policy.ErrNotInForce},
		"another installation":   {envelope: approval(t, func(a *attest.SigningApproval) { a.Log = "example.net" }, dora, emil), is: policy.ErrOtherLog, says: "example.net"},
		"an unknown suite":       {envelope: approval(t, func(a *attest.SigningApproval) { a.Suite = "testing" }, dora, emil), is: policy.ErrUnknown, says: "testing"},
		"a rule only for files":  {envelope: good, change: func(p *policy.Policy) { p.Suites[0].Approvals = p.Suites[0].Approvals[:1] }, is: policy.ErrNoApprovalRule, says: "--tags"},
		"too few, and no policy": {envelope: approval(t, nil, dora), change: func(p *policy.Policy) { p.Expires = opened }, is: policy.ErrTooFewApprovers},
	} {
		p := approvingPolicy()
		if c.change != nil {
			c.change(&p)
		}
		if _, err := p.Approve(c.envelope, opened+c.later); !errors.Is(err, c.is) || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: got %v, expected %v with %q", name, err, c.is, c.says)
		}
	}
}

func TestADecisionMustSayWhatFollowsFromItsApproval(t *testing.T) {
	t.Parallel()
	v := &policy.Version{Policy: approvingPolicy(), Digest: digest("policy")}
	for says, change := range map[string]func(*attest.ApprovedDecision){
		"":                          func(*attest.ApprovedDecision) {},
		"made under policy 1":       func(d *attest.ApprovedDecision) { d.Policy = digest("other") },
		"made under policy 2":       func(d *attest.ApprovedDecision) { d.PolicySerial = 2 },
		"has ended":                 func(d *attest.ApprovedDecision) { d.Decided = opened.Add(day) },
		"count are dora, emil":      func(d *attest.ApprovedDecision) { d.Approvers = []string{"ann", "dora"} },
		"decided as 1 of 3":         func(d *attest.ApprovedDecision) { d.Threshold = 1 },
		"decided as 2 of 2":         func(d *attest.ApprovedDecision) { d.Eligible = 2 },
		"is for artifacts in suite": func(d *attest.ApprovedDecision) { d.Certificate = v.Suites[0].Certificates[0].Fingerprint },
	} {
		d := attest.ApprovedDecision{
			Approval: approval(t, nil, approver("dora"), approver("emil")), Approvers: []string{"dora", "emil"}, Threshold: 2, Eligible: 3,
			Certificate: approvedKey, Decided: opened, Policy: v.Digest, PolicySerial: 1,
		}
		change(&d)
		if _, err := policy.FollowsApproval(v, d); (err == nil) != (says == "") || !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("got %v, expected %q", err, says)
		}
	}
}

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

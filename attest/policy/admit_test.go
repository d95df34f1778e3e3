package policy_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func confirmedPolicy() policy.Policy {
	p := newPolicy(2, 0, "alpha", "beta")
	p.Suites[0].ConfirmedBuilds = true
	return p
}

func TestASuiteOfConfirmedBuildsRefusesARequestWithoutAClaim(t *testing.T) {
	t.Parallel()
	c := newCase(confirmedPolicy())
	c.Votes = votes(built("alpha", "x"), built("beta", "x"))
	if err := c.Policy.Admit(c.Request); err == nil || !strings.Contains(err.Error(), "--claim") {
		t.Errorf("admission: %v", err)
	}
	if v := policy.Evaluate(c, opened+100); v.Outcome != policy.Conflict {
		t.Errorf("%s: %s", v.Outcome, v.Explanation)
	}
}

func TestAConfirmedBuildHasNoFileThatTheClaimLacks(t *testing.T) {
	t.Parallel()
	file := func(name, content string) attest.Artifact {
		a, _, err := attest.HashArtifact(strings.NewReader(content), "file", "deb")
		testkit.Check(t, err)
		a.Name = name
		return a
	}
	claimed := attest.Artifacts{file("a.deb", "a")}
	for name, c := range map[string]struct {
		built attest.Artifacts
		want  policy.Outcome
		says  string
	}{
		"the claimed file":     {claimed, policy.Agreed, "agree"},
		"and a derived value":  {attest.Artifacts{claimed[0], file("a.deb/relations", "r")}, policy.Agreed, "agree"},
		"and an unclaimed one": {attest.Artifacts{claimed[0], file("b.deb", "b")}, policy.Conflict, "which lacks b.deb"},
		"with other bytes":     {attest.Artifacts{file("a.deb", "x"), file("b.deb", "b")}, policy.Conflict, "from the claim in a.deb"},
	} {
		k := newCase(confirmedPolicy())
		k.Claim = &attest.Claim{Files: &claimed, Set: testkit.Must(claimed.SetDigest())}
		copy(k.Claim.Salt[:], attest.PartialSalt)
		k.Request.Claim = k.Claim.Digest()
		k.Lists = map[attest.Digest]attest.Artifacts{digest("x"): c.built}
		k.Votes = votes(built("alpha", "x"), built("beta", "x"))
		v := policy.Evaluate(k, opened+100)
		if v.Outcome != c.want || !strings.Contains(v.Explanation, c.says) {
			t.Errorf("%s: %s: %s", name, v.Outcome, v.Explanation)
		}
		if want := name == "and an unclaimed one"; v.ExplanationCode.Unclaimed != want {
			t.Errorf("%s: the code is %+v", name, v.ExplanationCode)
		}
	}
}

func TestAnIndexOfConfirmedBuildsListsNoUnconfirmedSuite(t *testing.T) {
	t.Parallel()
	p := confirmedPolicy()
	if p.Format() != 5 {
		t.Errorf("format %d", p.Format())
	}
	other := p.Suites[0]
	other.Name = "unconfirmed"
	other.Certificates = []policy.Certificate{{Fingerprint: strings.Repeat("E", 40), Use: policy.UseArtifacts}}
	s := &p.Suites[0]
	s.Indexes = []policy.Index{{Name: "apt", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{p.Publishers[0].Key.Name()}, Also: []string{other.Name}}}
	s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: strings.Repeat("F", 40), Use: policy.UseIndex, Index: "apt"})
	p.Suites = append(p.Suites, other)
	testkit.Check(t, p.Check())
	p.Suites[1].ConfirmedBuilds = false
	if err := p.Check(); err == nil || !strings.Contains(err.Error(), "requires confirmed_builds too") {
		t.Errorf("check: %v", err)
	}
}

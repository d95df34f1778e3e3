package policyedit_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
)

func addTagKeys(t *testing.T, p *policy.Policy, suite string, args ...string) {
	t.Helper()
	keys, err := policyedit.ReadTagKeys(args)
	if err == nil {
		err = policyedit.Git{Suite: suite, TagKeys: keys}.Apply(p)
	}
	if err == nil {
		err = p.Check()
	}
	if err != nil {
		t.Fatal(err)
	}
}

// addSuiteLikeTheFirst adds the suite testing, with a key of its own unless it is to be shared.
func addSuiteLikeTheFirst(t *testing.T, p *policy.Policy, shared bool) {
	t.Helper()
	key := policyedit.Signing{Fingerprint: strings.Repeat("A", 40)}
	if shared {
		key = policyedit.Signing{Fingerprint: p.Suites[0].Certificates[0].Fingerprint, Shared: true}
	}
	if err := policyedit.AddSuite(p, "testing", p.Suites[0], nil, key); err != nil {
		t.Fatal(err)
	}
}

func TestAKeyThatSignsFilesOrIndexesIsNoTagKey(t *testing.T) {
	t.Parallel()
	key := gitsourcetest.NewOpenPGPKey(t, "ed25519", "sign", "never")
	keys, err := policyedit.ReadTagKeys([]string{key.PublicFile})
	if err != nil {
		t.Fatal(err)
	}
	for _, use := range []policy.Use{policy.UseArtifacts, policy.UseIndex} {
		p := evidencetest.New(t, evidencetest.FromGit()).Policy
		p.Suites[0].Certificates = []policy.Certificate{{Fingerprint: key.Fingerprint, Use: use}}
		err := policyedit.Git{TagKeys: keys}.Apply(&p)
		if err == nil || !strings.Contains(err.Error(), key.Fingerprint) || !strings.Contains(err.Error(), "cannot be a tag key") {
			t.Errorf("a key for %s: %v", use, err)
		}
	}
	p := evidencetest.New(t, evidencetest.FromGit()).Policy
	p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: key.Fingerprint, Use: policy.UseApproved})
	addTagKeys(t, &p, "", key.PublicFile) // it signs approved tags
}

func TestARenewedTagKeyCountsEverywhereAndGainsNoSource(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.FromGit()).Policy
	key := gitsourcetest.NewOpenPGPKey(t, "ed25519", "sign", "2020-06-01")
	addTagKeys(t, &p, "", "hello="+key.PublicFile)
	addSuiteLikeTheFirst(t, &p, false)
	for at, want := range map[time.Month]string{time.February: "", time.May: "expires at 2020-06-01", time.July: "expired at 2020-06-01"} {
		got := strings.Join(policyedit.EndingTagKeys(&p, attest.At(time.Date(2020, at, 20, 0, 0, 0, 0, time.UTC))), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("in %v: %q, want %q", at, got, want)
		}
	}

	key.GPG("", "--faked-system-time", "20200301T000000!", "--quick-set-expire", key.Fingerprint, "never")
	key.Export()
	addTagKeys(t, &p, "testing", key.PublicFile)
	if ending := policyedit.EndingTagKeys(&p, evidencetest.Issued); ending != nil {
		t.Errorf("after the renewal: %q", ending)
	}
	for _, s := range p.Suites {
		if len(s.TagKeys("hello")) != 1 || s.TagKeys("other") != nil {
			t.Errorf("suite %s has %v", s.Name, s.Tags)
		}
	}
}

func TestAKeyForASuiteDoesNotReachTheOneThatItIsLike(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.FromGit(evidencetest.TagRule("*", "ann"))).Policy
	addSuiteLikeTheFirst(t, &p, false)
	addTagKeys(t, &p, "testing", gitsourcetest.NewSSHKey(t).PublicFile)
	if first, second := p.Suites[0].TagKeys("hello"), p.Suites[1].TagKeys("hello"); len(first) != 1 || len(second) != 2 {
		t.Errorf("the suites have %v and %v", first, second)
	}
}

func TestAdminsAreWarnedOfASuiteThatSharesTheKeyButNotTheTagRule(t *testing.T) {
	t.Parallel()
	before := evidencetest.New(t, evidencetest.FromGit(evidencetest.TagRule("hello", "ann"))).Policy
	for _, c := range []struct{ shared, keepsRule, warned bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		p := evidencetest.New(t, evidencetest.FromGit(evidencetest.TagRule("hello", "ann"))).Policy
		addSuiteLikeTheFirst(t, &p, c.shared)
		if !c.keepsRule {
			p.Suites[1].Tags = nil
		}
		if got := strings.Join(policyedit.ChangeWarnings(before, p), "\n"); strings.Contains(got, "without its tag rule for hello") != c.warned {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

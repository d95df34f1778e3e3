package evidence_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestBothVerifiersSayWhoChoseTheCommit(t *testing.T) {
	t.Parallel()
	python, from := startPython(t), evidencetest.Git()
	for source, want := range map[string]evidence.Chooser{"h*": evidence.ChosenByTagKey, "other": evidence.ChosenByPublisher} {
		w := evidencetest.New(t, evidencetest.FromGit(evidencetest.TagRule(source, "ann")))
		b, trust := w.Release(t, 1).Bundle(t), evidence.Trust{Policy: w.Envelope}
		report, err := evidence.Verify(b, trust)
		testkit.Check(t, err)
		if got := report.Git(); got.GitSource != from || got.ChosenBy != want {
			t.Errorf("rule %s: %+v", source, got)
		}
		step := report.Steps[len(report.Steps)-1].Detail
		for _, part := range []string{from.Commit, from.Tag, from.Image, from.Subdirectory, "the publisher says", from.Repository} {
			if !strings.Contains(step, part) {
				t.Errorf("no %q in: %s", part, step)
			}
		}
		if strings.Contains(step, "signed by "+evidencetest.TagKey("ann").String()) != (want == evidence.ChosenByTagKey) {
			t.Errorf("rule %s: %s", source, step)
		}
		var independent struct{ Caveats []string }
		answer, err := python.verdict(t, question{What: "evidence", Data: encode(t, b), Trust: encodeTrust(t, trust)})
		if err != nil || json.Unmarshal(answer, &independent) != nil {
			t.Fatal(err, string(answer))
		}
		for _, caveats := range [][]string{report.Caveats(), independent.Caveats} {
			chose := slices.ContainsFunc(caveats, func(c string) bool { return strings.HasPrefix(c, "the publisher chose the commit") })
			if chose != (want == evidence.ChosenByPublisher) {
				t.Errorf("rule %s: %q", source, caveats)
			}
		}
	}
}

func TestIndependentVerifierAgreesOnChangedTagRules(t *testing.T) {
	t.Parallel()
	rule := evidencetest.TagRule("hello*", "ann")
	rule.Keys = append(rule.Keys, policy.TagKey{OpenPGP: []byte("a key")})
	suite := evidencetest.New(t, evidencetest.FromGit(rule)).Policy
	whole, err := suite.Encode()
	testkit.Check(t, err)
	python := startPython(t)
	for _, member := range []any{suite.Suites[0].Tags, suite.Suites[0].Images} {
		part, err := attest.MarshalCanonical(member)
		testkit.Check(t, err)
		for _, other := range mutations(t, part, 1) {
			changed := []byte(strings.Replace(string(whole), string(part), string(other), 1))
			_, want := policy.Parse(changed)
			if got := python.ask(t, question{What: "policy", Data: changed}); (want == nil) != (got == nil) {
				t.Errorf("%v, but independently %v:\n%s", want, got, other)
			}
		}
	}
}

func TestOnlyAPackageShowsTheNameOfATree(t *testing.T) {
	t.Parallel()
	tarball, wheel := attest.Artifact{Name: "hello-1.2.tar.gz", Kind: "file"}, attest.Artifact{Name: "hello-1.2-py3-none-any.whl", Kind: "wheel"}
	if got := evidence.NamedByPublisher(attest.GitBackend, attest.Artifacts{tarball}); !strings.Contains(got, "the same project name as hello-1.2.tar.gz") {
		t.Errorf("a tarball alone: %q", got)
	}
	if got := evidence.NamedByPublisher(attest.GitBackend, attest.Artifacts{wheel, tarball}); got != "" {
		t.Errorf("a tarball beside a wheel: %q", got)
	}
}

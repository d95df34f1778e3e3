package evidence_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAFileThatOnlyItsPublisherNamesHasACaveat(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"deb", "pkg.tar.zst", "rpm", "srpm", "wheel", "sdist", "executable", "file", "apk"} {
		// Nothing at all is no package: reading it fails where there must be a description.
		_, err := packaging.Read(bytes.NewReader(nil), 0, kind)
		describesItself := err != nil
		artifacts := attest.Artifacts{{Name: "a.deb", Kind: "deb"}, {Name: "b", Kind: kind}}
		for backend, checksSource := range map[string]bool{"debian": true, "golang": true, "command": false, "other": false} {
			got := evidence.NamedByPublisher(backend, artifacts)
			if want := !describesItself && !checksSource; strings.Contains(got, "version b is") != want {
				t.Errorf("%s built by %s: caveat %q, want one: %v", kind, backend, got, want)
			}
		}
	}
}

func allowOneOperator(p *policy.Policy) { p.Insecure = true }

type independentVerdict struct {
	Summary string
	Caveats []string
}

func askIndependently(t *testing.T, data []byte, trust evidence.Trust) (v independentVerdict) {
	t.Helper()
	answer, err := startPython(t).verdict(t, question{What: "evidence", Data: data, Trust: encodeTrust(t, trust)})
	testkit.Check(t, err)
	testkit.Check(t, json.Unmarshal(answer, &v))
	return v
}

func saysBuiltOnce(caveats []string) bool {
	return slices.ContainsFunc(caveats, func(c string) bool { return strings.Contains(c, "built once, not compared: ") })
}

func TestAFileIsReproducedOnlyIfTwoBuildsAgree(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		world evidencetest.Options
		want  []bool // for each file
	}{
		"one operator":                {evidencetest.Options{Rebuilders: 1, Unclaimed: true}, []bool{false, false}},
		"one operator, one claimed":   {evidencetest.Options{Rebuilders: 1, Claimed: 1}, []bool{true, false}},
		"one operator, both claimed":  {evidencetest.Options{Rebuilders: 1}, []bool{true, true}},
		"two operators without claim": {evidencetest.Options{Rebuilders: 2, Unclaimed: true}, []bool{true, true}},
	} {
		c.world.Change = allowOneOperator
		r := evidencetest.New(t, c.world).Release(t, 1)
		trust := evidence.Trust{Policy: r.World.Envelope}
		report, err := evidence.Verify(r.Bundle(t), trust)
		testkit.Check(t, err)
		for i, want := range c.want {
			if got := report.Reproduced(r.Artifacts[i].Name); got != want {
				t.Errorf("%s: file %d is reproduced: %t", name, i, got)
			}
		}
		if report.Reproduced("other") {
			t.Errorf("%s: a file of another release is reproduced", name)
		}
		for _, caveats := range [][]string{report.Caveats(), askIndependently(t, encode(t, r.Bundle(t)), trust).Caveats} {
			if saysBuiltOnce(caveats) != slices.Contains(c.want, false) {
				t.Errorf("%s: caveats %q", name, caveats)
			}
		}
	}
}

func TestFilesOfAnEarlierDecisionAreNotCalledBlind(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	trust := evidence.Trust{Policy: w.Envelope}
	first, second := w.Release(t, 1), w.Release(t, 2)
	second.Signatures = first.Signatures
	again := second.Parts()
	again.Earlier = []evidence.Logged{{Envelope: first.Decision, Proof: first.DecisionProof}}
	for name, c := range map[string]struct {
		parts    evidence.Parts
		notBlind bool
	}{
		"the first release":    {first.Parts(), false},
		"the same files again": {again, true},
	} {
		bundle := testkit.Must(evidence.Build(c.parts))
		report := testkit.Must(evidence.Verify(bundle, trust))
		saysNotBlind := func(text string) bool { return strings.Contains(text, "not blind") }
		if slices.ContainsFunc(report.Steps, func(s evidence.Step) bool { return saysNotBlind(s.Detail) }) != c.notBlind {
			t.Errorf("%s: steps %q", name, report.Steps)
		}
		for _, caveats := range [][]string{report.Caveats(), askIndependently(t, testkit.Must(bundle.Encode()), trust).Caveats} {
			if slices.ContainsFunc(caveats, saysNotBlind) != c.notBlind {
				t.Errorf("%s: caveats %q", name, caveats)
			}
		}
	}
}

func TestAnIndexIsReproducedOnlyIfEveryPolicySoFarRequiredTwoBuilds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first, second int    // thresholds
		serial        uint64 // of the second policy
		history       bool
		want          string
	}{
		"always one":                     {1, 1, 2, true, "built by a rebuilder"},
		"one at first":                   {1, 2, 2, true, "built by a rebuilder"},
		"always two":                     {2, 2, 2, true, "reproduced"},
		"the first is unknown":           {2, 2, 2, false, "built by a rebuilder"},
		"restored":                       {2, 2, 20270116080220, true, "reproduced"},
		"restored, one at first":         {1, 2, 20270116080220, true, "built by a rebuilder"},
		"restored, the first is unknown": {2, 2, 20270116080220, false, "built by a rebuilder"},
	} {
		w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Rebuilders: c.first, Change: allowOneOperator})
		first := w.Envelope
		next := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Rebuilders: c.second, Change: allowOneOperator}).Policy
		next.Serial = c.serial
		next.Previous = first.Digest()
		next.Issued++
		w.Use(t, w.Seal(t, next))
		bundle := w.NewIndex().Sign(t).Bundle(t)
		bundle.Policies = []*attest.Envelope{w.Envelope}
		trust := evidence.Trust{Policy: w.Envelope}
		if c.history {
			trust.History = []*attest.Envelope{first}
		}
		report, err := evidence.VerifyIndex(bundle, trust)
		testkit.Check(t, err)
		for _, v := range []independentVerdict{{report.Summary(), report.Caveats()}, askIndependently(t, encodeIndex(t, bundle), trust)} {
			if !strings.Contains(v.Summary, " packages "+c.want+";") {
				t.Errorf("%s: %s", name, v.Summary)
			}
			if saysBuiltOnce(v.Caveats) == (c.want == "reproduced") {
				t.Errorf("%s: caveats %q", name, v.Caveats)
			}
		}
		if got := evidence.IndexSummary(report.Decision); strings.Contains(got, "reproduced") {
			t.Errorf("%s: by the decision alone: %s", name, got)
		}
	}
}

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

func reportOn(t *testing.T, r *evidencetest.Release) *evidence.Report {
	t.Helper()
	report, err := evidence.Verify(r.Bundle(t), evidence.Trust{Policy: r.World.Envelope})
	testkit.Check(t, err)
	return report
}

func TestADerivedValueLeadsToItsOwnSignatureOnly(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1)
	report := reportOn(t, r)
	for at, want := range map[int][]byte{
		evidencetest.AuthenticodeAt: r.Authenticode(t, 0).Signature,
		evidencetest.RPMHeaderAt:    r.Signatures[evidencetest.RPMHeaderAt],
	} {
		file, d, value := r.Artifacts[at-1], r.Artifacts[at].Derivation(), string(r.Files[at])
		for _, name := range []string{file.Name, ""} {
			e, err := report.CheckDerived(name, d, strings.NewReader(value))
			if err != nil || e.File != file || len(e.Signatures) != 1 || !bytes.Equal(e.Signatures[0].Data, want) {
				t.Errorf("%s of %q: got %+v, %v", d, name, e, err)
			}
		}
		for _, c := range []struct{ name, value, want string }{
			{file.Name, "changed", "is not the file that was decided"},
			{"renamed", value, "decided under the name"},
			{"unknown", "changed", "not an artifact"},
			{r.Artifacts[evidencetest.RelationsAt-1].Name, "changed", evidence.ErrNotDerived.Error()},
		} {
			if _, err := report.CheckDerived(c.name, d, strings.NewReader(c.value)); !errors.Is(err, evidence.ErrNotVerified) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s of %q: got %v, want %q", d, c.name, err, c.want)
			}
		}
		for _, name := range []string{r.Artifacts[at].Name, ""} {
			if _, err := report.CheckFile(name, strings.NewReader(value)); !errors.Is(err, evidence.ErrNotVerified) {
				t.Errorf("%s passes for the file %q: %v", d, name, err)
			}
		}
	}
}

func TestADamagedSignatureOverAnRPMHeaderIsRefused(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Derived: true}).Release(t, 1)
	signature := r.Signatures[evidencetest.RPMHeaderAt]
	signature[len(signature)-2] ^= 1
	if _, err := reportOn(t, r).CheckDerived("", attest.DeriveRPMHeader, bytes.NewReader(r.Files[evidencetest.RPMHeaderAt])); !errors.Is(err, evidence.ErrNotVerified) {
		t.Errorf("got %v", err)
	}
}

func TestEqualFilesOfOneReleaseVerifyUnderEachName(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Artifact: func(int) []byte { return []byte("same") }}).Release(t, 1)
	for _, a := range r.Artifacts {
		if f, err := reportOn(t, r).CheckFile(a.Name, strings.NewReader("same")); err != nil || f.Artifact != a {
			t.Errorf("%s: got %+v, %v", a.Name, f, err)
		}
	}
}

func TestEvidenceOfAnIndexInThePlaceOfAReleaseIsNamed(t *testing.T) {
	t.Parallel()
	_, err := evidence.Parse([]byte(`{"mediaType":"` + evidence.IndexMediaType + `"}`))
	if err == nil || !strings.Contains(err.Error(), "evidence of a repository index") {
		t.Errorf("got %v", err)
	}
}

// history has one release under each of several policies, oldest first.
type history struct {
	policies []*attest.Envelope
	bundles  []*evidence.Bundle
}

// newHistory makes one policy for each change. The first change applies to a sound policy with
// witnesses, and each other change to that same policy again.
func newHistory(t *testing.T, changes ...func(*policy.Policy)) history {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Witnesses: 3})
	sound := w.Envelope.Payload
	var h history
	for i, change := range changes {
		p := testkit.Must(policy.Parse(sound))
		change(&p)
		if i > 0 {
			p.Serial = w.Policy.Serial + 1
			p.Previous = w.Version.Digest
		}
		w.Use(t, w.Seal(t, p))
		h.policies = append(h.policies, w.Envelope)
		parts := w.Release(t, i+1).Parts()
		parts.Policies = h.policies
		h.bundles = append(h.bundles, testkit.Must(evidence.Build(parts)))
	}
	return h
}

// caveat returns the caveat with a prefix that a verifier with one policy gets for the release of another.
func (h history) caveat(t *testing.T, pinned, own int, prefix string) string {
	t.Helper()
	report, err := evidence.Verify(h.bundles[own-1], evidence.Trust{Policy: h.policies[pinned-1], History: h.policies[:pinned-1]})
	testkit.Check(t, err)
	caveats := report.Caveats()
	i := slices.IndexFunc(caveats, func(c string) bool { return strings.HasPrefix(c, prefix) })
	if i < 0 {
		return ""
	}
	return strings.TrimPrefix(caveats[i], prefix)
}

func unchanged(*policy.Policy) {}

func oneAdminSigns(p *policy.Policy) {
	p.Insecure = true
	p.Admins.Threshold = 1
}

func TestAProtectionIsCalledMissingOnlyWhileThePolicyLacksIt(t *testing.T) {
	t.Parallel()
	h := newHistory(t, oneAdminSigns, unchanged, oneAdminSigns, unchanged)
	const (
		missing = "missing: a second admin's signature"
		weak    = "signs what 2 operators build identically; " + missing
	)
	for _, c := range []struct {
		name        string
		pinned, own int
		want        string
	}{
		{"the first policy", 1, 1, weak},
		{"strengthened, with the new trust file", 2, 2, ""},
		{"strengthened, with the old trust file", 1, 2, "policy 1 of the trust file has this mark, policy 2 of the evidence does not; " +
			"until you replace the file with the admins' newest trust.json, it also accepts what policy 1 allows, and any policy that its admins sign"},
		{"weakened again, with the oldest trust file", 1, 3, weak},
		{"weakened again, with a trust file without the mark", 2, 3, weak},
		{"weakened again, after the release", 3, 2, "policy 3 of the trust file has this mark, policy 2 of the evidence does not; " + missing},
		{"weak in between", 2, 4, "the evidence depends on an earlier policy with this mark; its own policy 4 does not have it"},
		{"strengthened after the release", 2, 1, weak + "; this describes policy 1 of the evidence, not the newer policy 2 of the trust file"},
	} {
		if got := h.caveat(t, c.pinned, c.own, "insecure policy: "); got != c.want {
			t.Errorf("%s:\n got %q\nwant %q", c.name, got, c.want)
		}
	}
}

func TestAnOldTrustFileThatCountsBuildsWithoutIsolationStaysAWarning(t *testing.T) {
	t.Parallel()
	h := newHistory(t, func(p *policy.Policy) {
		p.Insecure = true
		p.Suites[0].MinIsolation = attest.IsolationNone
	}, unchanged)
	if got := h.caveat(t, 1, 2, "insecure policy: "); !strings.Contains(got, "DO NOT RELY ON IT") {
		t.Errorf("the caveat is %q", got)
	}
}

func TestWitnessesThatOnlyTheTrustFileLacksAreNotCalledMissing(t *testing.T) {
	t.Parallel()
	h := newHistory(t, func(p *policy.Policy) {
		oneAdminSigns(p)
		p.Witnesses = policy.Witnesses{}
	}, oneAdminSigns)
	if got := h.caveat(t, 1, 1, "insecure policy: "); !strings.Contains(got, "independent witnesses") {
		t.Errorf("without witnesses, the caveat is %q", got)
	}
	if got := h.caveat(t, 1, 2, "insecure policy: "); strings.Contains(got, "witnesses") {
		t.Errorf("with witnesses, the caveat is %q", got)
	}
	if got := h.caveat(t, 1, 2, "unwitnessed: "); !strings.HasSuffix(got, "they count only if the trust file names them") {
		t.Errorf("the caveat about the log is %q", got)
	}
}

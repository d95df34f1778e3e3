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

package policyedit_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

// parties describes an installation of the operator "vendor". Each word of amd64, arm64 and
// witnesses is a machine of the organization of that name.
type parties struct {
	amd64, arm64 string
	threshold    int
	witnesses    string
	quorum       int
}

func (d parties) policy(t *testing.T) policy.Policy {
	t.Helper()
	p := policy.Policy{Log: policy.Log{Origin: "log.vendor.example"}, Witnesses: policy.Witnesses{Quorum: d.quorum}}
	suite := policy.Suite{Name: "stable", Threshold: d.threshold}
	for architecture, operators := range map[string]string{"amd64": d.amd64, "arm64": d.arm64} {
		for i, operator := range strings.Fields(operators) {
			key := evidencetest.Ed25519Key(t, "rebuilder", fmt.Sprint(architecture, "-", i)).VerifierKey
			p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{Key: key, Operator: operator, Architectures: []string{architecture}})
			suite.Rebuilders = append(suite.Rebuilders, key.Name())
		}
	}
	p.Suites = []policy.Suite{suite}
	for operator := range strings.FieldsSeq(d.witnesses) {
		p.Witnesses.Keys = append(p.Witnesses.Keys, policy.Witness{Operator: operator})
	}
	return p
}

func absenceWarnings(t *testing.T, before, after parties) []string {
	t.Helper()
	all := policyedit.ChangeWarnings(before.policy(t), after.policy(t))
	return slices.DeleteFunc(all, func(w string) bool { return !strings.Contains(w, " is absent") })
}

func TestAdminsAreWarnedOnceIfOneAbsentOrganizationStopsReleases(t *testing.T) {
	t.Parallel()
	const (
		three        = "vendor gamma delta"
		addWitnesses = "; to avoid this, add witnesses until each organization runs fewer than half of them"
	)
	alone := parties{amd64: "vendor", threshold: 1}
	witnessed := func(witnesses string, quorum int) parties {
		return parties{amd64: three, threshold: 2, witnesses: witnesses, quorum: quorum}
	}
	for name, c := range map[string]struct {
		after parties
		want  []string
	}{
		"the vendor's own machines": {after: parties{amd64: "vendor vendor", threshold: 1, witnesses: "vendor", quorum: 1}},
		"2 of 3 operators":          {after: parties{amd64: three, threshold: 2}},
		"2 of 3 witnesses":          {after: witnessed("gamma delta epsilon", 2)},
		"2 of 2 operators": {parties{amd64: "vendor gamma gamma", threshold: 2}, []string{
			"if gamma is absent, suite stable signs no release for amd64, because it requires 2 of 2 operators; to avoid this, add another operator",
		}},
		"3 of 3 operators": {parties{amd64: three, threshold: 3}, []string{
			"if delta or gamma is absent, suite stable signs no release for amd64, because it requires 3 of 3 operators; to avoid this, add another operator, or pass --threshold 2",
		}},
		"2 of 2 operators for one architecture": {parties{amd64: three, arm64: "vendor delta", threshold: 2}, []string{
			"if delta is absent, suite stable signs no release for arm64, because it requires 2 of 2 operators; to avoid this, add another operator",
		}},
		"an architecture that is refused anyway": {after: parties{amd64: three, arm64: "delta", threshold: 2}},
		"2 of 2 witnesses": {witnessed("gamma delta", 2), []string{
			"if delta or gamma is absent, nothing is signed, because the log requires 2 of 2 witnesses" + addWitnesses,
		}},
		"3 of 3 witnesses": {witnessed("gamma delta epsilon", 3), []string{
			"if delta, epsilon or gamma is absent, nothing is signed, because the log requires 3 of 3 witnesses; to avoid this, pass --witness-quorum 2",
		}},
		"one organization with two of three witnesses": {witnessed("gamma gamma delta", 2), []string{
			"if gamma is absent, nothing is signed, because the log requires 2 of 3 witnesses" + addWitnesses,
		}},
		"1 of 2 witnesses": {witnessed("gamma delta", 1), []string{
			"if delta or gamma is absent, nothing is signed after a restart of the coordinator, which must then reach 2 of 2 witnesses" + addWitnesses,
		}},
		"1 of 3 witnesses": {witnessed("vendor gamma delta", 1), []string{
			"if delta or gamma is absent, nothing is signed after a restart of the coordinator, which must then reach 3 of 3 witnesses; to avoid this, pass --witness-quorum 2",
		}},
	} {
		if got := absenceWarnings(t, alone, c.after); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got := absenceWarnings(t, c.after, c.after); len(got) > 0 {
			t.Errorf("%s: a renewal repeats %q", name, got)
		}
	}
}

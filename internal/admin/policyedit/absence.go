package policyedit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// newAbsenceWarnings returns the [absenceWarnings] that apply to after but not to before,
// so that the admins read each warning once, and not at every renewal.
func newAbsenceWarnings(before, after *policy.Policy) []string {
	known := absenceWarnings(before)
	return slices.DeleteFunc(absenceWarnings(after), func(w string) bool { return slices.Contains(known, w) })
}

// absenceWarnings returns a warning for each way in which the absence of one organization stops
// releases. It ignores the log's own operator, without whose machines nothing is signed anyway.
func absenceWarnings(p *policy.Policy) []string {
	logOperator := cmp.Or(p.Log.Operator, OperatorOf(p.Log.Origin))
	var warnings []string
	for i := range p.Suites {
		warnings = append(warnings, absentOperatorWarnings(p, &p.Suites[i], logOperator)...)
	}
	return append(warnings, absentWitnessWarnings(p.Witnesses, logOperator)...)
}

// contributions counts how many votes or cosignatures each organization contributes.
type contributions map[string]int

func (s contributions) total() int {
	total := 0
	for _, n := range s {
		total += n
	}
	return total
}

// indispensable returns, sorted, each organization other than logOperator without which the
// total falls below needed.
func (s contributions) indispensable(needed int, logOperator string) []string {
	spare := s.total() - needed
	names := slices.Sorted(maps.Keys(s))
	return slices.DeleteFunc(names, func(name string) bool { return name == logOperator || s[name] <= spare })
}

// absentOperatorWarnings returns a warning for each architecture for which suite reaches
// its threshold, but would miss it without one of the operators other than logOperator.
func absentOperatorWarnings(p *policy.Policy, suite *policy.Suite, logOperator string) (warnings []string) {
	remedy := "add another operator"
	if lower := suite.Threshold - 1; lower >= majority(p.Operators(suite)) {
		remedy += fmt.Sprintf(", or pass --threshold %d", lower)
	}
	for _, architecture := range architecturesOf(p) {
		votes := votesFor(p, suite, architecture)
		names := votes.indispensable(suite.Threshold, logOperator)
		if len(names) == 0 || votes.total() < suite.Threshold { // understaffedArchitectureWarnings warns of the latter.
			continue
		}
		warnings = append(warnings, fmt.Sprintf("if %s is absent, suite %s signs no release for %s, because it requires %d of %s; to avoid this, %s",
			words.Or(names), suite.Name, architecture, suite.Threshold, words.Count(votes.total(), "operator"), remedy))
	}
	return warnings
}

// absentWitnessWarnings returns a warning if the log cannot do without the witnesses of
// some organization other than logOperator. It also considers a restart: a starting
// coordinator needs more witnesses than the quorum, unless the quorum is a majority.
func absentWitnessWarnings(w policy.Witnesses, logOperator string) []string {
	cosignatures := contributions{}
	for _, k := range w.Keys {
		cosignatures[k.Operator]++
	}
	needed := w.Quorum
	effect := "nothing is signed, because the log requires"
	if len(cosignatures.indispensable(needed, logOperator)) == 0 {
		needed = policy.WitnessesToStart(len(w.Keys), w.Quorum)
		effect = "nothing is signed after a restart of the coordinator, which must then reach"
	}
	names := cosignatures.indispensable(needed, logOperator)
	if len(names) == 0 {
		return nil
	}
	// No quorum lets a coordinator start with fewer witnesses than a simple majority does.
	best := majority(len(w.Keys))
	remedy := fmt.Sprintf("pass --witness-quorum %d", best)
	if len(cosignatures.indispensable(best, logOperator)) > 0 {
		remedy = "add witnesses until each organization runs fewer than half of them"
	}
	return []string{fmt.Sprintf("if %s is absent, %s %d of %s; to avoid this, %s",
		words.Or(names), effect, needed, words.Count(len(w.Keys), "witness"), remedy)}
}

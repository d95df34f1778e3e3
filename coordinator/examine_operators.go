package coordinator

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/health"
)

// ofOperators returns a finding for each operator that has several rebuilders, or several
// processes online. The finding is a reminder that an operator has one vote however many
// machines it runs, or a warning if two of its rebuilders build the same releases. online
// maps a rebuilder's name to its number of online processes.
func ofOperators(p *policy.Policy, online map[string]int) []health.Finding {
	var findings []health.Finding
	for _, operator := range policydiff.Operators(p) {
		rebuilders := policydiff.RebuildersOf(p, operator)
		if len(rebuilders) == 1 && online[rebuilders[0].Key.Name()] <= 1 {
			continue
		}
		parts := make([]string, len(rebuilders))
		for i, r := range rebuilders {
			parts[i] = fmt.Sprintf("%d of %s", online[r.Key.Name()], policydiff.DescribeRebuilders(r))
		}
		f := health.Finding{
			Level: health.Note, Topic: health.Rebuilders, Name: "operator/" + operator,
			Text: fmt.Sprintf("operator %s has one vote; its processes online: %s", operator, words.And(parts)),
		}
		if duplicates := policydiff.DescribeDuplicates(p, operator); duplicates != "" {
			f.Level = health.Warning
			f.Text = duplicates
			f.Advice = policydiff.DuplicatesAdvice
		}
		findings = append(findings, f)
	}
	return findings
}

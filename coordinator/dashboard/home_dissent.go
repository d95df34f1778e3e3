package dashboard

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/words"
)

// lateDissent lists recent releases that were accepted although a rebuilder voted for
// different files. The home page warns of them. See [coordinator.LateDissent].
type lateDissent struct {
	// up to mostNotices releases, the most recent dissent first
	newest []coordinator.LateDissent
	// all such releases within noticeWindow
	count int
}

// mentions reports whether release is among l.newest.
func (l lateDissent) mentions(release attest.Digest) bool {
	return slices.ContainsFunc(l.newest, func(d coordinator.LateDissent) bool { return d.Release == release })
}

// notices returns a warning for each release in l.newest, and one that counts the remaining
// releases.
func (l lateDissent) notices(rules *policy.Policy) []Notice {
	const what = "Dissent"
	var notices []Notice
	for _, d := range l.newest {
		text := fmt.Sprintf("%s %s (%s) was accepted, but %s built different files.", d.Source, d.Version, d.Architecture, words.And(operatorsIn(rules, d.Rebuilders)))
		notices = append(notices, Notice{
			What: what, Text: text, Link: "/releases/" + d.Release.String(),
			Advice: "If the agreed files may be wrong, withdraw the release.",
		})
	}
	if more := l.count - len(l.newest); more > 0 {
		notices = append(notices, Notice{What: what, Text: words.Plural(more, "more release has dissent.", "more releases have dissent."), Link: "/releases"})
	}
	return notices
}

// operatorsIn returns the operators of rebuilders, sorted and without duplicates. For a
// rebuilder that is not in rules, it returns the rebuilder's name instead.
func operatorsIn(rules *policy.Policy, rebuilders []string) []string {
	names := slices.Clone(rebuilders)
	for _, r := range rules.Rebuilders {
		if i := slices.Index(rebuilders, r.Key.Name()); i >= 0 {
			names[i] = r.Operator
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

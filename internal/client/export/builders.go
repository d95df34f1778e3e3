package export

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// builders is a paragraph of the installation page, the web page that tells users how to
// add the repositories. It says who must build the packages of some indexes.
type builders struct {
	Indexes []string // each as SUITE.INDEX
	Text    string
}

// describeBuilders returns a paragraph for each group of offers (the repositories on the
// page) that have the same description.
func (p *packages) describeBuilders() []builders {
	var all []builders
	for _, o := range p.offers {
		text := p.describeOffer(o)
		i := slices.IndexFunc(all, func(b builders) bool { return b.Text == text })
		if i < 0 {
			i = len(all)
			all = append(all, builders{Text: text})
		}
		all[i].Indexes = append(all[i].Indexes, o.ID)
	}
	return all
}

// describeOffer describes what the newest policy requires of the packages of o, and which
// other packages o may list. It returns "" if the policy lacks the index.
func (k *keys) describeOffer(o Offer) string {
	suite, err := k.policy.Suite(o.Suite)
	if err != nil {
		return ""
	}
	index, err := suite.Index(strings.TrimPrefix(o.ID, o.Suite+"."))
	if err != nil {
		return ""
	}
	sentences := []string{describeQuorum(&k.policy.Policy, suite)}
	if k.mayHaveHadOtherQuorum(suite) {
		sentences = append(sentences, "Older versions may have been signed under other rules.")
	}
	sentences = append(sentences, describeRule(index.Rule))
	for _, other := range index.Also {
		sentences = append(sentences, "It also lists packages of the suite "+other+", which has its own rules.")
	}
	// Name the safeguards that the policy lacks, such as a second operator. The argument
	// false keeps missing witnesses out of that list.
	if missing := policy.LevelLacks(&k.policy.Policy, false).Missing; len(missing) > 0 {
		sentences = append(sentences, "The project's policy still lacks "+words.And(missing)+".")
	}
	return strings.Join(sentences, " ")
}

// mayHaveHadOtherQuorum reports whether an earlier policy is unknown, or differs in what
// [describeQuorum] says of the suite. An index may still list packages that were signed
// under such a policy.
func (k *keys) mayHaveHadOtherQuorum(suite *policy.Suite) bool {
	if !k.policies[0].Previous.IsZero() {
		return true
	}
	current := describeQuorum(&k.policy.Policy, suite)
	return slices.ContainsFunc(k.policies, func(earlier *policy.Version) bool {
		former, err := earlier.Suite(suite.Name)
		return err == nil && describeQuorum(&earlier.Policy, former) != current
	})
}

// describeQuorum returns which builds p requires for a release in suite.
func describeQuorum(p *policy.Policy, suite *policy.Suite) string {
	operators := operatorsOf(p, suite)
	names := words.And(operators)
	var text string
	switch {
	case len(operators) == 0:
		return "No operator builds new releases yet."
	case len(operators) == 1:
		text = "Before a release is signed, the operator " + names + " must build it from its source."
	case suite.Threshold == 1:
		text = fmt.Sprintf("Before a release is signed, one of these %d operators must build it from its source: %s.", len(operators), names)
	default:
		text = fmt.Sprintf("Before a release is signed, %d of these %d operators must build identical files from its source: %s.",
			suite.Threshold, len(operators), names)
	}
	switch {
	case suite.ConfirmedBuilds:
		return text + " The files must equal the publisher's own build."
	case suite.Threshold == 1:
		return text + " No second build is required."
	default:
		return text
	}
}

// operatorsOf returns the sorted, distinct names of the operators who run the suite's
// rebuilders.
func operatorsOf(p *policy.Policy, suite *policy.Suite) []string {
	var names []string
	for _, r := range p.Rebuilders {
		if slices.Contains(suite.Rebuilders, r.Key.Name()) {
			names = appendOnce(names, r.Operator)
		}
	}
	slices.Sort(names)
	return names
}

// describeRule returns which packages an index with the rule may list although no operator has built them.
func describeRule(rule attest.IndexRule) string {
	switch rule {
	case attest.IndexAll:
		return "The repository lists only signed releases, and packages that the admins have exempted."
	case attest.IndexNew:
		return "The repository may also list older packages that nobody has rebuilt, and packages that the admins have exempted."
	default:
		return "The repository may also list packages that nobody has rebuilt."
	}
}

package signindex

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// TargetsOf returns the indexes of p that have the given format, or all indexes if format
// is empty.
func TargetsOf(p *policy.Policy, format policy.IndexFormat) Targets {
	var all Targets
	for i := range p.Suites {
		s := &p.Suites[i]
		for j := range s.Indexes {
			all = append(all, Target{s, &s.Indexes[j]})
		}
	}
	return all.Filter(func(t Target) bool { return format == "" || t.Index.Format == format })
}

// CountsSuite reports whether decisions in suite count for the index, that is, whether the
// index may list packages because they were signed in that suite. That holds for the
// index's own suite, and for the suites in its setting "also".
func (t Target) CountsSuite(suite string) bool {
	return t.Suite.Name == suite || slices.Contains(t.Index.Also, suite)
}

// CountedSuites returns the suites for which [Target.CountsSuite] is true.
func (t Target) CountedSuites() []string { return append([]string{t.Suite.Name}, t.Index.Also...) }

// publishingAdvice returns advice on how to publish the packages of suite without releasing
// them again in another suite.
func publishingAdvice(p *policy.Policy, suite string, format policy.IndexFormat) string {
	counting := TargetsOf(p, format).Filter(func(t Target) bool { return t.CountsSuite(suite) })
	if len(counting) > 0 {
		return fmt.Sprintf("publish the packages of suite %s with %s", suite, counting.describeFlags())
	}
	command := []string{fmt.Sprintf("reprosign index add %s --repository %[1]s --suite %s --rule all", format, suite)}
	for _, publisher := range p.Publishers {
		if slices.Contains(publisher.Suites, suite) {
			command = append(command, "--publisher", publisher.Key.Name())
		}
	}
	return fmt.Sprintf("publish with --suite %s after the admins have given that suite an index: %s", suite, strings.Join(command, " "))
}

// MissingIndexAdvice returns the advice for a publisher who may not request any index that
// matches format and n.
func MissingIndexAdvice(c *publisher.Client, format policy.IndexFormat, n Name) string {
	all := TargetsOf(&c.Policy.Policy, format)
	// If no index of this format accepts the packages of the suite, suggesting one of them
	// would not help.
	_, err := c.Policy.Suite(n.Suite)
	if err == nil && format != "" && !slices.ContainsFunc(all, func(t Target) bool { return t.CountsSuite(n.Suite) }) {
		return publishingAdvice(&c.Policy.Policy, n.Suite, format)
	}
	var advice []string
	if requestable := all.RequestableBy(c.Name); len(requestable) > 0 {
		advice = append(advice, c.Name+" may request "+requestable.describeFlags())
	}
	for _, t := range all.Filter(n.Matches) {
		if !t.mayRequest(c.Name) {
			advice = append(advice, fmt.Sprintf("the admins can allow %v: reprosign index add %s --repository %s --suite %s --publisher %s",
				t.Name(), t.Index.Name, t.Index.Format, t.Suite.Name, c.Name))
		}
	}
	if advice == nil {
		return "the admins add an index with reprosign index add; reprosign policy check shows the indexes and their publishers"
	}
	return strings.Join(advice, "; ")
}

// otherSuiteAdvice returns the advice for a package that was decided in the suite
// decidedIn, which does not count for the index t.
func otherSuiteAdvice(p *policy.Policy, t Target, decidedIn *policy.Suite) string {
	if !canBuildSourcesOf(t.Suite, decidedIn) {
		return publishingAdvice(p, decidedIn.Name, t.Index.Format)
	}
	return fmt.Sprintf("submit its source with --suite %s, or ask the admins to give the index `also: [%s]` (docs/guides/repositories.md#promote-a-package)",
		t.Suite.Name, decidedIn.Name)
}

// canBuildSourcesOf reports whether s has a back-end for the sources of the suite other. If
// other builds from Git, s must too. Otherwise any shared back-end is enough.
func canBuildSourcesOf(s, other *policy.Suite) bool {
	if slices.Contains(other.Backends, attest.GitBackend) {
		return slices.Contains(s.Backends, attest.GitBackend)
	}
	return slices.ContainsFunc(other.Backends, func(backend string) bool { return slices.Contains(s.Backends, backend) })
}

// ExplainUncounted returns a message that names the indexes of file's format that do not
// accept releases of suite, with advice on how to publish file. It returns "" if there is
// no such index.
func ExplainUncounted(p *policy.Policy, suite, file string) string {
	for _, format := range indexformat.All() {
		if repodir.EndingOf(format, file) == "" {
			continue
		}
		var names []string
		for _, t := range TargetsOf(p, format.Name) {
			if !t.CountsSuite(suite) {
				names = append(names, t.Name().String())
			}
		}
		if names != nil {
			return fmt.Sprintf("A release of suite %s does not count for %s; %s", suite, words.Or(names), publishingAdvice(p, suite, format.Name))
		}
	}
	return ""
}

package policyedit

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// EndingTagKeys returns a warning for each tag key that is unusable, has expired, or
// expires within 30 days. A tag rule of a suite lists the tag keys for a source: the
// maintainers' keys, one of which must have signed a Git tag before it is released.
func EndingTagKeys(p *policy.Policy, now attest.Time) (warnings []string) {
	for i := range p.Suites {
		s := &p.Suites[i]
		for _, rule := range s.Tags {
			for _, key := range rule.Keys {
				if fault := tagKeyFault(key, now); fault != "" {
					warnings = append(warnings, fmt.Sprintf("suite %s, tags of %s: %v %s", s.Name, rule.Source, key, fault))
				}
			}
		}
	}
	return warnings
}

// tagKeyFault describes why key needs attention, such as "expired at TIME". It returns ""
// if the key is usable and does not expire within renewalNotice.
func tagKeyFault(key policy.TagKey, now attest.Time) string {
	end, err := gitsource.CheckKey(key)
	switch at := attest.At(end); {
	case err != nil:
		return fmt.Sprintf("verifies no tag: %v", err)
	case end.IsZero() || at > now.Add(renewalNotice):
		return ""
	case at > now:
		return fmt.Sprintf("expires at %v", at)
	default:
		return fmt.Sprintf("expired at %v", at)
	}
}

// BypassableTagRules returns a warning, and the command that fixes it, if s has tag rules
// but also releases sources without a tag rule. The packages of such a source can take any
// name, including that of a protected package. If s has no such gap, both results are
// empty.
func BypassableTagRules(s *policy.Suite) (warning, command string) {
	if s.Tags == nil || s.RequiresSignedTags() {
		return "", ""
	}
	warning = fmt.Sprintf("suite %s also releases sources without tag keys, so a publisher alone can release a package that replaces %s", s.Name, s.Tags[0].Source)
	return warning, fmt.Sprintf("reprosign policy edit --suite %s --signed-tags-only on", s.Name)
}

// tagWarnings returns warnings about expiring tag keys, and about ways to bypass the tag
// rules of p.
func tagWarnings(p *policy.Policy, now attest.Time) []string {
	warnings := EndingTagKeys(p, now)
	for i := range p.Suites {
		s := &p.Suites[i]
		if warning, command := BypassableTagRules(s); warning != "" {
			warnings = append(warnings, warning+"; to prevent this, run "+command)
		}
		for j := range p.Suites {
			other := &p.Suites[j]
			source, weaker := weakerRule(s, other)
			if !weaker {
				continue
			}
			if slices.ContainsFunc(s.Certificates, func(c policy.Certificate) bool {
				return c.Use == policy.UseArtifacts && other.MaySign(c.Fingerprint) == nil
			}) {
				warnings = append(warnings, fmt.Sprintf("suite %s signs with the key of suite %s, but without its tag rule for %s: gpg cannot tell such files apart, "+
					"only reprosign verify --suite %[2]s can; give both suites the rule, or keys of their own", other.Name, s.Name, source))
			}
		}
		for _, x := range s.Indexes {
			warnings = append(warnings, indexTagWarnings(p, s.Name, x)...)
		}
	}
	return warnings
}

// indexTagWarnings warns if the suites whose packages index x may list have different tag
// rules, because a publisher can choose the weakest suite. owner is the suite that has x.
func indexTagWarnings(p *policy.Policy, owner string, x policy.Index) (warnings []string) {
	var counted []*policy.Suite
	for i, s := range p.Suites {
		if s.Name == owner || slices.Contains(x.Also, s.Name) {
			counted = append(counted, &p.Suites[i])
		}
	}
	for _, strict := range counted {
		for _, other := range counted {
			if source, weaker := weakerRule(strict, other); weaker {
				warnings = append(warnings, fmt.Sprintf("index %s of suite %s counts the decisions of suite %s, which lacks the tag rule of suite %s for %s, "+
					"so a publisher can get around these tag keys; give both suites the rule, or replace `also` by an index for each suite",
					x.Name, owner, other.Name, strict.Name, source))
			}
		}
	}
	return warnings
}

// weakerRule looks for a tag rule of s that the suite other does not enforce, and returns
// the source of the first one. other does not enforce a rule if it has no tag keys for that
// source, or accepts a key that the rule lacks.
func weakerRule(s, other *policy.Suite) (source string, found bool) {
	for _, rule := range s.Tags {
		if !rule.HasAll(other.TagKeys(rule.Source)) {
			return rule.Source, true
		}
	}
	return "", false
}

// Package fleet says which rebuilders of a policy belong to one operator.
//
// An operator should have one rebuilder for each architecture. Any number of machines can run that
// rebuilder, and they share its key and its tasks. Two rebuilders for one architecture each build
// everything, so they cancel their operator's vote whenever a source does not reproduce.
package fleet

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Operators returns the names of a policy's operators, in the order of their first rebuilders.
func Operators(p *policy.Policy) []string {
	var names []string
	for i := range p.Rebuilders {
		if name := p.Rebuilders[i].Operator; !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Of returns the rebuilders of an operator, and none if the policy has no such operator.
func Of(p *policy.Policy, operator string) []*policy.Rebuilder {
	var all []*policy.Rebuilder
	for i := range p.Rebuilders {
		if p.Rebuilders[i].Operator == operator {
			all = append(all, &p.Rebuilders[i])
		}
	}
	return all
}

// Describe names rebuilders for people, such as "gamma (amd64), gamma-arm64 (arm64)".
func Describe(rebuilders ...*policy.Rebuilder) string {
	parts := make([]string, len(rebuilders))
	for i, r := range rebuilders {
		parts[i] = fmt.Sprintf("%s (%s)", r.Key.Name(), strings.Join(r.Architectures, ", "))
	}
	return strings.Join(parts, ", ")
}

// Twins returns the other rebuilders of a rebuilder's operator that a release can invite together with it.
func Twins(p *policy.Policy, r *policy.Rebuilder) []*policy.Rebuilder {
	return slices.DeleteFunc(Of(p, r.Operator), func(other *policy.Rebuilder) bool {
		return other.Key.Name() == r.Key.Name() || !shareArchitecture(r, other) || !shareSuite(p, r, other)
	})
}

func shareArchitecture(a, b *policy.Rebuilder) bool {
	return slices.ContainsFunc(a.Architectures, func(name string) bool { return slices.Contains(b.Architectures, name) })
}

func shareSuite(p *policy.Policy, a, b *policy.Rebuilder) bool {
	return slices.ContainsFunc(p.Suites, func(s policy.Suite) bool {
		return slices.Contains(s.Rebuilders, a.Key.Name()) && slices.Contains(s.Rebuilders, b.Key.Name())
	})
}

// DuplicatesAdvice says what ends the state that [DescribeDuplicates] reports.
const DuplicatesAdvice = "keep one of them, and run it on all these machines: docs/start/run-a-rebuilder.md, \"Further machines\""

// DescribeDuplicates says which rebuilders of an operator build the same releases. It returns "" if none do.
// A key that begins when another ends is no twin here, because no release accepts both.
func DescribeDuplicates(p *policy.Policy, operator string) string {
	var names []string
	for _, r := range Of(p, operator) {
		validTogether := func(twin *policy.Rebuilder) bool {
			return r.ValidFrom < twin.ValidUntil && twin.ValidFrom < r.ValidUntil
		}
		if slices.ContainsFunc(Twins(p, r), validTogether) {
			names = append(names, r.Key.Name())
		}
	}
	if names == nil {
		return ""
	}
	return fmt.Sprintf("the rebuilders %s of operator %s build the same releases; if a source does not reproduce, the log records that %[2]s voted for two results",
		words.And(names), operator)
}

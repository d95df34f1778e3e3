package policydiff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// This file groups the rebuilders of a policy by operator.
//
// An operator should have one rebuilder for each architecture. Any number of machines can
// run that rebuilder, and they share its key and its tasks. Two rebuilders for one
// architecture each build everything, so they cancel their operator's vote whenever a
// source does not reproduce.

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

// RebuildersOf returns the rebuilders of operator, or nil if p has no such operator.
func RebuildersOf(p *policy.Policy, operator string) []*policy.Rebuilder {
	var all []*policy.Rebuilder
	for i := range p.Rebuilders {
		if p.Rebuilders[i].Operator == operator {
			all = append(all, &p.Rebuilders[i])
		}
	}
	return all
}

// DescribeRebuilders returns a human-readable list of rebuilders, such as "gamma (amd64), gamma-arm64
// (arm64)".
func DescribeRebuilders(rebuilders ...*policy.Rebuilder) string {
	parts := make([]string, len(rebuilders))
	for i, r := range rebuilders {
		parts[i] = fmt.Sprintf("%s (%s)", r.Key.Name(), strings.Join(r.Architectures, ", "))
	}
	return strings.Join(parts, ", ")
}

// Twins returns the other rebuilders of r's operator that share an architecture and a suite
// with r, so that a release can invite both.
func Twins(p *policy.Policy, r *policy.Rebuilder) []*policy.Rebuilder {
	return slices.DeleteFunc(RebuildersOf(p, r.Operator), func(other *policy.Rebuilder) bool {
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

// DuplicatesAdvice explains how to fix the problem that [DescribeDuplicates] reports.
const DuplicatesAdvice = "keep one of them, and run it on all these machines: docs/start/run-a-rebuilder.md, \"Further machines\""

// DescribeDuplicates returns a warning that names the rebuilders of operator that build the
// same releases, or "" if there are none. It ignores [Twins] whose validity periods do not
// overlap, because no release accepts both keys.
func DescribeDuplicates(p *policy.Policy, operator string) string {
	var names []string
	for _, r := range RebuildersOf(p, operator) {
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

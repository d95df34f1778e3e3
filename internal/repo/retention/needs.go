package retention

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/lint"
)

// Relations are those relations of a package that decide whether it can be installed.
type Relations struct {
	Requires  []lint.Condition // with all alternatives
	Conflicts []lint.Condition
	Provides  []lint.Condition // besides the package's own name
}

// needs returns the conditions for which a version stays. A conflict with the higher
// versions of a required package counts as a requirement of the lower ones.
func (r Relations) needs() []lint.Condition {
	needs := slices.Clone(r.Requires)
	for _, c := range r.Conflicts {
		c.Operator = oppositeOfLowerBound[c.Operator]
		if c.Operator != "" && slices.ContainsFunc(r.Requires, func(required lint.Condition) bool { return required.Name == c.Name }) {
			needs = append(needs, c)
		}
	}
	return needs
}

var oppositeOfLowerBound = map[string]string{">": "<=", ">=": "<"}

// A provider is a package that offers a name.
type provider struct {
	index   int    // in resolver.packages
	version string // of the name; empty if the package states none
}

// resolver finds the versions that the staying packages need.
//
// It treats each condition by itself, and keeps the highest version that meets it. That also
// meets a lower bound beside it, if any version does. Because it keeps a version for every
// alternative, it may keep more than a client needs.
type resolver struct {
	format    *indexformat.Format
	packages  []Package
	stays     []bool
	relations []Relations
	providers map[string][]provider // only for the names that a leaving package offers
}

func newResolver(format *indexformat.Format, packages []Package, stays []bool, relationsOf func(int) Relations) *resolver {
	r := &resolver{format: format, packages: packages, stays: stays, providers: map[string][]provider{}}
	isAtStake := map[string]bool{}
	for i, p := range packages {
		relations := relationsOf(i)
		relations.Provides = append(slices.Clip(relations.Provides), lint.Condition{Name: p.Name, Version: p.Version})
		r.relations = append(r.relations, relations)
		for _, c := range relations.Provides {
			if !stays[i] {
				isAtStake[c.Name] = true
			}
		}
	}
	for i, relations := range r.relations {
		for _, c := range relations.Provides {
			if isAtStake[c.Name] {
				r.providers[c.Name] = append(r.providers[c.Name], provider{i, c.Version})
			}
		}
	}
	return r
}

// keepNeeded sets r.stays for each package that a staying package needs, transitively.
func (r *resolver) keepNeeded() {
	var queue []int
	for i, stays := range r.stays {
		if stays {
			queue = append(queue, i)
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		i := queue[0]
		for _, need := range r.relations[i].needs() {
			for _, chosen := range r.choose(need, r.packages[i].Architecture) {
				if !r.stays[chosen] {
					r.stays[chosen] = true
					queue = append(queue, chosen)
				}
			}
		}
	}
}

// choose returns the packages that meet need for a package of the given architecture: the
// best for each architecture on which that package runs.
func (r *resolver) choose(need lint.Condition, architecture string) []int {
	candidates := slices.DeleteFunc(slices.Clone(r.providers[need.Name]), func(p provider) bool { return !r.meets(p, need) })
	slices.SortStableFunc(candidates, func(a, b provider) int { return r.compare(b, a, need) })
	bestFor := func(machine string) int {
		return slices.IndexFunc(candidates, func(p provider) bool { return r.format.ServesAllOf(r.packages[p.index].Architecture, machine) })
	}
	if need.Architecture != "any" {
		architecture = cmp.Or(need.Architecture, architecture)
	}
	if best := bestFor(architecture); best >= 0 && architecture != r.format.AnyArchitecture {
		return []int{candidates[best].index}
	}
	// The package runs everywhere, or needs a package of a foreign architecture.
	var chosen []int
	for _, p := range candidates {
		chosen = append(chosen, candidates[bestFor(r.packages[p.index].Architecture)].index)
	}
	return chosen
}

// compare orders two providers that meet need, the better one last. The version of the name
// counts only if need has a version, so that otherwise any staying provider is enough.
func (r *resolver) compare(a, b provider, need lint.Condition) int {
	if order := r.format.CompareVersions(a.version, b.version); order != 0 && need.Operator != "" {
		return order
	}
	switch {
	case r.stays[a.index] == r.stays[b.index]:
		return r.format.CompareVersions(r.packages[a.index].Version, r.packages[b.index].Version)
	case r.stays[a.index]:
		return 1
	}
	return -1
}

// meets reports whether p offers a version that need accepts.
func (r *resolver) meets(p provider, need lint.Condition) bool {
	isRPM := r.format.Name == policy.IndexRPM
	if need.Operator == "" {
		return true
	}
	if p.version == "" {
		return isRPM // For rpm, a name without a version stands for all versions.
	}
	offered, wanted := p.version, need.Version
	if isRPM {
		offered, wanted = withCommonParts(offered, wanted)
	}
	order := r.format.CompareVersions(offered, wanted)
	switch need.Operator {
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">=":
		return order >= 0
	case ">":
		return order > 0
	}
	return order == 0
}

// withCommonParts returns two rpm versions without their releases, unless both have one.
func withCommonParts(a, b string) (string, string) {
	epochA, versionA, releaseA := packaging.SplitVersion(a)
	epochB, versionB, releaseB := packaging.SplitVersion(b)
	if releaseA != "" && releaseB != "" {
		return a, b
	}
	return epochA + ":" + versionA + "-", epochB + ":" + versionB + "-"
}

package coordinator

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// builds holds the builds of a release, grouped by their results. Besides the operators'
// rebuilds, it can include the publisher's own build, which is known from its claim: the
// digests that the publisher submitted with the request.
type builds struct {
	groups     []group  // the largest first
	unanswered []string // invited operators that have reported no result, sorted
	published  bool     // the claim describes files that are already published
}

// group is a set of parties that built the same files.
type group struct {
	set       attest.Digest // digest of the artifact set; zero if no operator built it
	operators []string      // sorted
	// publisher is set if [builds.addClaim] has put the publisher into this group.
	publisher bool
}

// buildsOf groups the votes of the invited rebuilders, including late votes, and adds the
// claim.
func buildsOf(c policy.Case) builds {
	b := builds{published: policy.MeasuresPublished(c.Request)}
	suite, err := c.Policy.Suite(c.Request.Suite)
	if err != nil {
		return b // nobody is invited to build for an unknown suite
	}
	operatorOf := map[string]string{}
	for _, r := range c.Policy.Invited(suite, c.Request.Architecture) {
		operatorOf[r.Key.Name()] = r.Operator
		b.unanswered = withName(b.unanswered, r.Operator)
	}
	for _, vote := range slices.Concat(c.Votes, c.Late) {
		operator, invited := operatorOf[vote.Rebuilder]
		if !invited {
			continue
		}
		b.unanswered = withoutName(b.unanswered, operator)
		if vote.Outcome == attest.Built {
			b.addBuild(operator, vote.Set)
		}
	}
	b.sort()
	// addClaim needs sorted groups, and can change their sizes.
	b.addClaim(c)
	b.sort()
	return b
}

func (b *builds) addBuild(operator string, set attest.Digest) {
	i := slices.IndexFunc(b.groups, func(g group) bool { return g.set == set })
	if i < 0 {
		i = len(b.groups)
		b.groups = append(b.groups, group{set: set})
	}
	b.groups[i].operators = withName(b.groups[i].operators, operator)
}

// addClaim adds the publisher to the largest group that built the claimed files, or to a
// new group if there is none. b.groups must be sorted. If no group contradicts the claim,
// the builds differ at most in files that the publisher did not claim, and the publisher is
// left out.
func (b *builds) addClaim(c policy.Case) {
	confirms := func(g group) bool { return !contradictsClaim(c, g.set) }
	contradicts := func(g group) bool { return contradictsClaim(c, g.set) }
	if !slices.ContainsFunc(b.groups, contradicts) {
		return
	}
	i := slices.IndexFunc(b.groups, confirms)
	if i < 0 {
		i = len(b.groups)
		b.groups = append(b.groups, group{})
	}
	b.groups[i].publisher = true
}

// contradictsClaim reports whether the build with the given set digest differs from c's
// claim in a claimed file. It returns false if there is no claim.
func contradictsClaim(c policy.Case, set attest.Digest) bool {
	switch {
	case c.Claim == nil, c.Claim.Set == set:
		return false
	case c.Claim.Files == nil: // the claim covers all files
		return true
	}
	return len(c.Claim.Contradicted(c.Lists[set])) > 0
}

// sort orders the groups by descending size, then by their operators, and then by set
// digest, so that the order of the votes does not matter.
func (b *builds) sort() {
	slices.SortFunc(b.groups, func(x, y group) int {
		return cmp.Or(y.size()-x.size(), slices.Compare(x.operators, y.operators), slices.Compare(x.set[:], y.set[:]))
	})
}

// parties returns the names of the parties in all groups.
func (b builds) parties() []string {
	claimed := slices.ContainsFunc(b.groups, func(g group) bool { return g.publisher })
	return group{operators: operatorsOf(b.groups), publisher: claimed}.parties()
}

func operatorsOf(groups []group) []string {
	var operators []string
	for _, g := range groups {
		for _, operator := range g.operators {
			operators = withName(operators, operator)
		}
	}
	return operators
}

func (g group) size() int { return len(g.parties()) }

func (g group) parties() []string {
	if g.publisher {
		return slices.Concat(g.operators, []string{"the publisher"})
	}
	return g.operators
}

// without returns a copy of g without operator. An operator that reported two results is in
// two groups.
func (g group) without(operator string) group {
	g.operators = withoutName(slices.Clone(g.operators), operator)
	return g
}

// withName inserts name into the sorted list names, unless it is already there.
func withName(names []string, name string) []string {
	i, found := slices.BinarySearch(names, name)
	if found {
		return names
	}
	return slices.Insert(names, i, name)
}

func withoutName(names []string, name string) []string {
	return slices.DeleteFunc(names, func(other string) bool { return other == name })
}

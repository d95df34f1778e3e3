package export

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
)

// Step is a shell command on the installation page, which tells users how to add a
// repository and install its products (the project's own packages).
type Step struct {
	Line    string
	Product string // the product that Line installs, if users choose among several; otherwise empty
}

// Steps returns a step for each of lines, which must be [Offer.Install], [Offer.Zypper] or
// [Offer.OldApt]. If there are several products, the final lines install one each, and
// their steps name that product.
func (o Offer) Steps(lines []string) []Step {
	steps := make([]Step, len(lines))
	for i, line := range lines {
		steps[i].Line = line
	}
	if o.HasChoice() {
		choices := steps[len(steps)-len(o.Products):]
		for i, product := range o.Products {
			choices[i].Product = product
		}
	}
	return steps
}

// HasChoice reports whether users choose among several products.
func (o Offer) HasChoice() bool { return len(o.Products) > 1 }

// installLines returns a line for each product, in which command installs the product
// together with the keyring package, if there is one. So new keys reach the users of any
// product. If no product is known, the only line installs the keyring package.
func (o Offer) installLines(command string) []string {
	if len(o.Products) == 0 && o.Keyring != "" {
		return []string{command + " " + o.Keyring}
	}
	var lines []string
	for _, product := range o.Products {
		lines = append(lines, strings.TrimSpace(command+" "+product+" "+o.Keyring))
	}
	return lines
}

// owner returns the product whose Git tags build the keyring package. Only one product may
// do so, because the package gets the tag's version: two products would compete for the
// same file name, and the one with the lower version could never deliver a key.
//
// It returns "" if the package is named after no product and at most one product is known.
// The package may then come from a project that the policy does not name.
func (o Offer) owner() string {
	if o.HasChoice() || slices.Contains(o.Products, o.Source) {
		return o.Products[0]
	}
	return ""
}

// productsAt returns the products that users get from the location l. They are the sources
// for which the suite has tag keys, the maintainers' keys that must have signed a Git tag.
//
// l.Source is the source after which the downloads of l are named. It comes first, but is
// left out if it has lost its tag keys and there are other products.
//
// Another source is left out if it is the Source of an earlier location of the same kind
// (rpm or not). The reason is that a new suite starts with a copy of the first suite's tag
// keys, and so names that suite's sources too.
func (s *site) productsAt(l location, suite *policy.Suite) []string {
	earlier := s.Locations[:slices.Index(s.Locations, l)]
	var others []string
	for _, source := range namedSources(suite) {
		isOwn := policy.NormalName(source) == policy.NormalName(l.Source)
		if !isOwn && !offersSource(earlier, source, l.IsRPM) {
			others = append(others, source)
		}
	}
	isReplaced := len(others) > 0 && suite.TagRule(l.Source) == nil
	if l.Source == "" || isReplaced {
		return others
	}
	return slices.Insert(others, 0, l.Source)
}

// namedSources returns, in lower case, the sources that the suite's tag rules name. It
// skips patterns, and names that a package cannot have.
func namedSources(suite *policy.Suite) []string {
	var sources []string
	for _, rule := range suite.Tags {
		if source := strings.ToLower(rule.Source); plainSource.MatchString(source) {
			sources = append(sources, source)
		}
	}
	return sources
}

// offersSource reports whether source is the Source of one of the locations of a kind:
// those for rpm if isRPM is true, and otherwise the others.
func offersSource(locations []location, source string, isRPM bool) bool {
	return slices.ContainsFunc(locations, func(l location) bool { return l.Source == source && l.IsRPM == isRPM })
}

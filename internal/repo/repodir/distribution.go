package repodir

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/words"
)

// distributionTag matches a part of an rpm's release such as el9, fc41, amzn2023 or opensuse.
var distributionTag = regexp.MustCompile(`^([a-z]+)[0-9]{0,4}$`)

// snapshots are the words besides [preReleases] that mark a state of the source in an rpm's release.
var snapshots = []string{"git", "hg", "svn", "nightly"}

// DistributionOf returns the distribution tag in the release part of an rpm version, such
// as el9 for 1.0-1.el9, or "". Distributions choose their own tags, so it takes the first
// part that matches [distributionTag] and does not mark a pre-release or a snapshot.
func DistributionOf(version string) string {
	_, _, release := packaging.SplitVersion(version)
	isSeparator := func(r rune) bool { return strings.ContainsRune("._+~^", r) }
	for part := range strings.FieldsFuncSeq(strings.ToLower(release), isSeparator) {
		m := distributionTag.FindStringSubmatch(part)
		if m != nil && !slices.Contains(preReleases, m[1]) && !slices.Contains(snapshots, m[1]) {
			return part
		}
	}
	return ""
}

// WarnOfDistributions returns warnings, sorted and without duplicates, about the rpms in
// added that compete with builds for another distribution. An index offers every machine
// the build that sorts highest, so a machine with el9 may get the build for fc41. listed
// holds the rpms that the index already has.
//
// Among the rpms of one name and architecture, it compares an added rpm with the other
// builds of its upstream version, and with the highest listed version.
func WarnOfDistributions(added, listed []packaging.Description) []string {
	builds := map[rpmKey][]string{} // the full versions, by name, architecture and upstream version
	for _, d := range slices.Concat(added, listed) {
		builds[keyWithVersion(d)] = append(builds[keyWithVersion(d)], d.Version)
	}
	highestListed := map[rpmKey]string{} // by name and architecture
	for _, d := range listed {
		key := rpmKey{name: d.Name, architecture: d.Architecture}
		if highest, isKnown := highestListed[key]; !isKnown || packaging.CompareRPMVersions(d.Version, highest) > 0 {
			highestListed[key] = d.Version
		}
	}
	var warnings []string
	for _, d := range added {
		offered := highestListed[rpmKey{name: d.Name, architecture: d.Architecture}]
		if warning := describeDistributions(d.Name, append([]string{offered}, builds[keyWithVersion(d)]...)); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// wellKnownDistribution matches the tags that are certain to name a distribution. Another tag,
// such as r1234, may number builds.
var wellKnownDistribution = regexp.MustCompile(`^(el|rhel|centos|fc|fedora|amzn|azl|mga|lp|sles?|suse|opensuse)[0-9]*$`)

// FindMixedDistributions is like [WarnOfDistributions], but considers only well-known
// distributions, and only the rpms in added that are not listed yet.
func FindMixedDistributions(added, listed []packaging.Description) []string {
	isUnknown := func(d packaging.Description) bool {
		return !wellKnownDistribution.MatchString(DistributionOf(d.Version))
	}
	isListed := func(d packaging.Description) bool {
		return slices.ContainsFunc(listed, func(l packaging.Description) bool {
			return l.Name == d.Name && l.Version == d.Version && l.Architecture == d.Architecture
		})
	}
	added = slices.DeleteFunc(slices.DeleteFunc(slices.Clone(added), isUnknown), isListed)
	return WarnOfDistributions(added, slices.DeleteFunc(slices.Clone(listed), isUnknown))
}

// rpmKey groups the rpms between which a machine chooses. An empty upstreamVersion stands
// for all versions.
type rpmKey struct{ name, architecture, upstreamVersion string }

func keyWithVersion(d packaging.Description) rpmKey {
	_, upstream, _ := packaging.SplitVersion(d.Version)
	return rpmKey{d.Name, d.Architecture, upstream}
}

// describeDistributions returns a warning if some versions of a package are for several distributions, and otherwise "".
func describeDistributions(name string, versions []string) string {
	var distributions []string
	for _, version := range versions {
		if distribution := DistributionOf(version); distribution != "" {
			distributions = append(distributions, distribution)
		}
	}
	slices.Sort(distributions)
	distributions = slices.Compact(distributions)
	if len(distributions) < 2 {
		return ""
	}
	return fmt.Sprintf("%s is built for %s, but from one index every machine gets %s; "+
		"give each distribution an index and a directory of its own (docs/guides/rpm.md#several-distributions)",
		name, words.And(distributions), slices.MaxFunc(versions, packaging.CompareRPMVersions))
}

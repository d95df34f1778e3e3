package repository

import (
	"fmt"
	"maps"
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

// DistributionOf returns the distribution that the release of an rpm names, such as el9 for the version
// 1.0-1.el9, or "" if the release names none. Distributions choose their own tags, so any word counts that
// marks no pre-release.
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

// WarnOfDistributions returns a warning for each version of a package that is built for several distributions.
// One index gives all machines the build that sorts highest. added are the rpms that are about to be
// published, and listed are the rpms that the index has already. Only versions in added get a warning.
func WarnOfDistributions(added, listed []packaging.Description) []string {
	builds := map[upstream]map[string]string{} // the full versions by their distributions
	for _, d := range added {
		builds[upstreamOf(d)] = map[string]string{}
	}
	for _, d := range slices.Concat(added, listed) {
		versions, isAdded := builds[upstreamOf(d)]
		if !isAdded {
			continue
		}
		if distribution := DistributionOf(d.Version); distribution != "" {
			versions[distribution] = d.Version
		}
	}
	var warnings []string
	for u, versions := range builds {
		if len(versions) < 2 {
			continue
		}
		highest := slices.MaxFunc(slices.Collect(maps.Values(versions)), packaging.CompareRPMVersions)
		warnings = append(warnings, fmt.Sprintf("%s is built for %s, but from one index every machine gets %s; "+
			"give each distribution an index and a directory of its own (docs/guides/rpm.md#several-distributions)",
			u.name, words.And(slices.Sorted(maps.Keys(versions))), highest))
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// upstream identifies the builds of one version of an rpm, which differ only in their releases.
type upstream struct{ name, architecture, version string }

func upstreamOf(d packaging.Description) upstream {
	_, version, _ := packaging.SplitVersion(d.Version)
	return upstream{d.Name, d.Architecture, version}
}

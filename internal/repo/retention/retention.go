// Package retention decides which versions of its packages a repository index keeps.
//
// An index that keeps one version lists only the newest. An index that keeps several lists,
// for each architecture:
//
//   - that number of the newest versions;
//   - the newest version of each [Major] version, for users who stay on an older line; and
//   - the versions that the listed packages need, directly or through other packages.
package retention

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// A Package is a file in an index.
type Package struct{ Name, Version, Architecture string }

var majorVersion = regexp.MustCompile(`\A(?:0+:|(\d+:))?0*(\d{1,4})\.`)

// Major returns the major version of a package's version: its epoch and the number before
// its first dot. It returns "" for a version that only counts releases, such as 57 or
// 20240131.1, so that all such versions form one line.
func Major(version string) string {
	if parts := majorVersion.FindStringSubmatch(version); parts != nil {
		return strings.Join(parts[1:], "")
	}
	return ""
}

// Covers reports whether listed has p, or a higher version of p's major version, for all
// machines that can install p.
func Covers(format *indexformat.Format, listed []Package, p Package) bool {
	return slices.ContainsFunc(listed, func(other Package) bool {
		return competes(format, other, p) && Major(other.Version) == Major(p.Version) && format.CompareVersions(other.Version, p.Version) >= 0
	})
}

// competes reports whether other is a version of p that all machines of p can install.
func competes(format *indexformat.Format, other, p Package) bool {
	return other.Name == p.Name && format.ServesAllOf(other.Architecture, p.Architecture)
}

// IsPushedOut reports whether version leaves an index that keeps keep versions, unless a
// package needs it. higher holds the distinct higher versions that its machines are offered.
func IsPushedOut(version string, higher []string, keep int) bool {
	if len(higher) < keep {
		return false
	}
	return keep <= 1 || slices.ContainsFunc(higher, func(other string) bool { return Major(other) == Major(version) })
}

// Stays reports for each of packages whether an index that keeps keep versions lists it.
// relationsOf returns the relations of packages[i]. It is called only if they matter, and at
// most once for each package.
func Stays(format *indexformat.Format, packages []Package, keep int, relationsOf func(i int) Relations) []bool {
	byName := map[string][]Package{}
	for _, p := range packages {
		byName[p.Name] = append(byName[p.Name], p)
	}
	stays := make([]bool, len(packages))
	for i, p := range packages {
		versions := byName[p.Name]
		stays[i] = len(versions) <= keep || !IsPushedOut(p.Version, higherVersions(format, versions, p), keep)
	}
	if keep > 1 && slices.Contains(stays, false) {
		newResolver(format, packages, stays, relationsOf).keepNeeded()
	}
	return stays
}

// higherVersions returns the distinct versions in listed that all machines of p prefer to p.
func higherVersions(format *indexformat.Format, listed []Package, p Package) []string {
	var higher []string
	for _, other := range listed {
		if competes(format, other, p) && format.CompareVersions(other.Version, p.Version) > 0 {
			higher = append(higher, other.Version)
		}
	}
	slices.Sort(higher)
	return slices.Compact(higher)
}

// Package pkgstatus computes the status of a package: which of its versions is the newest,
// which releases of that version count, and their result. It also determines which version
// is published, that is, which version users get. The dashboard's rates, charts and badges
// show these results (docs/reference/http.md). This package does not influence any
// decision.
package pkgstatus

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

// Result is the outcome of a release. The values are ordered from best to worst.
type Result int

// The results.
const (
	Equal   Result = iota // enough operators built the same files, and the log has the decision
	Waiting               // it is open, or another attempt follows
	Failed                // it ended, and no build differed
	Differs               // it ended, and builds differ from one another or from the publisher's own build
)

// String returns the result as one word in lower case.
func (r Result) String() string { return [...]string{"equal", "waiting", "failed", "differs"}[r] }

// Try is one request to build a version, represented by its latest release. A version can
// have several tries, for example with different recipes. Withdrawn requests are not tries.
type Try struct {
	Release  attest.Digest
	Version  string
	Opened   attest.Time
	Policy   attest.Digest
	Insecure bool // Policy is marked as insecure
	Recipe   attest.Recipe
	Result   Result
	Signed   bool

	// Claimed is set if the request has a claim: the digests of the publisher's own build.
	Claimed bool
	// MeasuresPublished is set if the claim describes packages that are already published.
	MeasuresPublished bool
	// RebuildsAgree is set if the release ended without a decision, and all successful
	// rebuilds gave the same files.
	RebuildsAgree bool
}

// Counted selects, from the tries of one version, those that determine the package's
// result. It sorts them worst first, so the first one has the result of the package. tries
// must be in the order of their openings.
//
// Debian builds a source in two parts, "any" and "all"; a release of the whole source is a
// try of both. For each part, only the tries of the newest binary-only rebuild are
// considered. Among those, the last try with the result [Equal] counts, or the last try if
// there is none.
func Counted(tries []Try) []Try {
	var counted []Try
	// The first pass finds the best try of the part "any" by skipping the tries that build
	// only "all". The second pass does the reverse.
	for _, otherPart := range []string{"all", "any"} {
		var best *Try
		for i, t := range tries {
			if t.Recipe.Parameters["build"] != otherPart && (best == nil || t.replaces(*best)) {
				best = &tries[i]
			}
		}
		if best != nil && (len(counted) == 0 || counted[0].Release != best.Release) {
			counted = append(counted, *best)
		}
	}
	slices.SortStableFunc(counted, func(a, b Try) int { return int(b.Result - a.Result) })
	return counted
}

// replaces reports whether t counts instead of earlier, a try that was opened before it.
func (t Try) replaces(earlier Try) bool {
	if order := packaging.CompareVersions(t.rebuildVersion(), earlier.rebuildVersion()); order != 0 {
		return order > 0
	}
	return t.Result == Equal || earlier.Result != Equal
}

// rebuildVersion returns the version of a binary-only rebuild, such as 1.0-1+b2, or "" for
// other builds. The request itself has the version of the source.
func (t Try) rebuildVersion() string {
	_, rest, _ := strings.Cut(t.Recipe.Parameters["changelog_entry"], "(")
	version, _, _ := strings.Cut(rest, ")")
	return version
}

// preRelease matches the pre-release marker in an upstream version, as in 1.0.0-rc.1 or
// 1.0b2.
var preRelease = regexp.MustCompile(`(?i)(\d)[-_.]?(alpha|beta|pre|rc|dev|[ab]\d)`)

// Order returns the function that compares versions of the packages that backend builds.
func Order(backend string) func(a, b string) int {
	switch backend {
	case "debian":
		return packaging.CompareVersions
	case "archlinux":
		return packaging.ComparePacmanVersions
	}
	// Rewrite the version for Debian's order, in which ~ sorts a pre-release before its
	// release: v1.0.0-rc.1 becomes 1.0.0~rc.1.
	toDebian := func(version string) string {
		version = strings.TrimPrefix(version, "v")
		if !strings.ContainsFunc(version, unicode.IsLetter) { // fast path: the pattern takes ten times as long as the comparison
			return version
		}
		return preRelease.ReplaceAllString(version, "$1~$2")
	}
	return func(a, b string) int { return packaging.CompareVersions(toDebian(a), toDebian(b)) }
}

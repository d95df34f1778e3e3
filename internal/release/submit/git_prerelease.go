package submit

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// FinalVersions tells the final versions of a Git project from its pre-releases. A version
// is final if it has only digits and dots before any "+", or if the project declares it
// final. The zero value declares none.
type FinalVersions struct {
	declared *regexp.Regexp
}

// ParseFinalVersions returns the FinalVersions that declare each version final whose part
// before any "+" matches the regular expression pattern as a whole. pattern may be empty.
func ParseFinalVersions(pattern string) (FinalVersions, error) {
	if pattern == "" {
		return FinalVersions{}, nil
	}
	if _, err := regexp.Compile(pattern); err != nil {
		return FinalVersions{}, failure.Advise(failure.Usagef("--final-versions: %w", err), "pass a regular expression, such as %s", finalExample)
	}
	declared, err := regexp.Compile(`\A(?:` + pattern + `)\z`)
	return FinalVersions{declared}, failure.New(failure.Usage, err)
}

const finalExample = `'[0-9.]+[a-z]' for 1.1.1w`

// leadingNumbers matches the numbers at the start of a version, such as 2.0.0 in 2.0.0.RC1.
var leadingNumbers = regexp.MustCompile(`\A[0-9]+(\.[0-9]+)*`)

// IsPrerelease reports whether the version of a tag's release is not final.
func (f FinalVersions) IsPrerelease(version string) bool {
	version, _, _ = strings.Cut(version, "+")
	if version == leadingNumbers.FindString(version) {
		return false
	}
	return f.declared == nil || !f.declared.MatchString(version)
}

// outranked returns the final version that a package of the given kind would outrank if it
// had the version of a pre-release. It returns "" if there is none.
//
// A package spells the first hyphen of a tag's version so that it sorts before the part in
// front of the hyphen. Nothing else may be respelled (see package pkgname), so that part
// must be a final version.
func (f FinalVersions) outranked(kind, version string) string {
	front := version[:strings.IndexAny(version+"+", "-~+")]
	if !f.IsPrerelease(version) || !f.IsPrerelease(front) {
		return ""
	}
	final := leadingNumbers.FindString(front)
	if kind == packaging.Pacman && packaging.ComparePacmanVersions(front, final) < 0 { // such as 2.0rc1
		return ""
	}
	return final
}

// checkPrerelease refuses the request q for a new pre-release whose packages would outrank
// those of its final version, because their users would never get that version. It skips a
// commit that was requested before, so that an existing release can be rebuilt.
func (c *Client) checkPrerelease(ctx context.Context, q attest.Request, s Source, kinds []string) error {
	i := slices.IndexFunc(kinds, func(kind string) bool { return s.FinalVersions.outranked(kind, q.Version) != "" })
	if i < 0 {
		return nil
	}
	earlier, err := c.earlierReleases(ctx, q)
	if err != nil || len(earlier) > 0 {
		return err
	}
	final := s.FinalVersions.outranked(kinds[i], q.Version)
	marker := strings.TrimLeft(strings.TrimPrefix(q.Version, final), "._")
	err = failure.Usagef("%s counts as a pre-release, but its packages would outrank those of %s; nothing was requested", q.Version, final)
	err = failure.Advise(err, "if it is a final version, pass --final-versions, or set FINAL_VERSIONS in the ready CI job, with a pattern such as %s", finalExample)
	return failure.Advise(err, "if it is a pre-release, tag it with a hyphen, as version %s-%s", final, marker)
}

// packageKinds returns the kinds of packages that the release r is expected to have. If r
// claims no files, a project that has its own build command is assumed to build packages
// for the indexes of suite.
func packageKinds(r Request, hasCommand bool, suite *policy.Suite) []string {
	claimed := r.claimedSet
	if r.Claim != nil && r.Claim.Files != nil {
		claimed = *r.Claim.Files
	}
	var kinds []string
	for _, kind := range []string{packaging.Deb, packaging.RPM, packaging.Pacman} {
		isClaimed := slices.ContainsFunc(claimed, func(a attest.Artifact) bool { return strings.HasSuffix(a.Name, "."+kind) })
		isLikely := len(claimed) == 0 && hasCommand && len(suite.Indexes) > 0 && slices.Contains(suite.Kinds, kind)
		if isClaimed || isLikely {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

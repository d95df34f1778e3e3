package project

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Choices are what a publisher decides about the release of a tag.
type Choices struct {
	Source, Version, Tag string
	Subdirectory         string
	// OnHosts is true if the recipe has neither a list of packages nor an image, so the
	// build uses the rebuilders' own tools.
	OnHosts bool
}

// CheckSignedRelease returns an error if c could release something that the tag's signer
// did not intend, such as another source or version. Publishers and rebuilders call it for
// a source that has tag keys: the maintainers' keys, one of which must have signed the tag.
// archives are the distribution archives from which the suite takes build environments. It
// does not verify the signature.
func CheckSignedRelease(c Choices, archives []policy.Archive) error {
	version := gitsource.TagVersion(c.Tag)
	// short is the version without a suffix such as -final. RestrictSignedTree later
	// decides which of the two spellings applies.
	short, _ := SplitTagSuffix(version)
	switch {
	case !c.isOwnTag(c.Tag):
		return fmt.Errorf("the tag %q may be meant for another source than %s; sign a tag such as %q or %q", c.Tag, c.Source, "v"+version, c.Source+"-"+version)
	case c.Version != version && c.Version != short: // the spelling goes into the files and their names
		return fmt.Errorf("the signed tag spells the version %q, not %q; leave out --version", version, c.Version)
	case c.OnHosts && slices.ContainsFunc(archives, func(a policy.Archive) bool { return a.Format == policy.IndexApt }):
		return errors.New("a signed tag must be built with the packages that its tree requires, or in its image; leave out --no-environment")
	}
	return nil
}

// plainVersion matches versions that cannot carry arbitrary text.
var plainVersion = regexp.MustCompile(`(?i)\A\d{1,8}([._-]\d{1,8}){0,4}([._-]?(a|b|c|p|rc|alpha|beta|pre|post|dev)[._-]?\d{0,8}){0,2}\z`)

// RestrictSignedTree complements [CheckSignedRelease] with the checks that need the tree.
// It returns an error unless c.Subdirectory and c.Version are those that the tag and its
// build file specify for the source.
//
// The tag's signature does not cover earlier tags, which a build can read. So
// RestrictSignedTree then hides each earlier tag that is not signed by one of keys. If such
// a tag is a plain version of this source, it only blanks the annotation. It returns the
// names of the hidden and the blanked tags.
func RestrictSignedTree(ctx context.Context, tree *gitsource.Tree, c Choices, keys []policy.TagKey) (hidden, blanked []string, err error) {
	if err := checkSignedDirectory(tree, c.Source, c.Subdirectory); err != nil {
		return nil, nil, err
	}
	if err := checkSignedVersion(tree, c); err != nil {
		return nil, nil, err
	}
	return tree.RestrictTags(ctx, keys, func(tag string) bool {
		return plainVersion.MatchString(gitsource.TagVersion(tag)) && c.isOwnTag(tag)
	})
}

// isOwnTag reports whether tag is meant for c.Source, according to [isTagOf]. The tag may
// also begin with c.Subdirectory, as in tools/hello/v1.0.0, which Go requires for a module
// in a subdirectory.
func (c Choices) isOwnTag(tag string) bool {
	version := gitsource.TagVersion(tag)
	if rest, ok := strings.CutPrefix(tag, c.Subdirectory+"/"); ok && len(rest) >= len(version) {
		tag = rest
	}
	return isTagOf(c.Source, tag, version)
}

var tagSeparators = strings.NewReplacer("/", "-", "@", "-")

// isTagOf reports whether tag ends in version, preceded by nothing but the name source and
// generic words such as "release". One key often signs the tags of several projects.
func isTagOf(source, tag, version string) bool {
	prefix := tag[:len(tag)-len(version)]
	end := tag[len(tag)-len(version):]
	if strings.ReplaceAll(end, "_", ".") != strings.ReplaceAll(version, "_", ".") {
		return false
	}
	word := `(` + regexp.QuoteMeta(policy.NormalName(source)) + `|releases?|rel|version|ver|v|r)`
	ok, err := regexp.MatchString(`\A(`+word+`-?)*\z`, policy.NormalName(tagSeparators.Replace(prefix)))
	return ok && err == nil
}

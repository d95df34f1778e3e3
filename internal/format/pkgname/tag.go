// Package pkgname has the rules for the names and versions of packages.
//
// [Package] defines which names and versions the packages built from a Git tag may
// have (docs/spec/what-is-built.md). These are the names and versions that the packaging
// tools nfpm and goreleaser write.
//
// Rebuilders apply these rules to a package, and the signer to its entry in an index. A
// recipe names the version of the built-in build rules that it uses. These rules are part
// of version 2, and so their behavior must not change.
package pkgname

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest"
)

// FollowsTag reports whether a recipe is for a Git tag, with version 2 of the built-in rules or a later one.
func FollowsTag(r attest.Recipe) bool {
	rules := r.Parameters["rules"]
	return r.Backend == attest.GitBackend && rules != "" && rules != "1"
}

// Package is the identity of a package, as stated in the package itself or in its index
// entry.
type Package struct {
	// Kind is deb, rpm or pkg.tar.zst, which is also how the file's name ends.
	Kind                        string
	Name, Version, Architecture string
	// Source and SourceVersion are Name and Version if the package names no source.
	Source, SourceVersion string
}

const pacman = "pkg.tar.zst"

// IsOfSource reports whether the package belongs to a source. nfpm makes each package its own source.
// Such a package must be named after the real source, as hello-server is named after hello.
func (p Package) IsOfSource(source string) bool {
	if p.Source == source {
		return true
	}
	isOwnSource := p.Source == p.Name
	return isOwnSource && strings.HasPrefix(p.Name, source+"-")
}

// IsOfVersion reports whether the package was built from the version that a tag names.
func (p Package) IsOfVersion(tagVersion string) bool {
	return isSpellingOf(p.Kind, p.SourceVersion, tagVersion)
}

var (
	epoch = regexp.MustCompile(`\A[0-9]+:`)
	// additions matches the build metadata and the revision that may follow the version, as
	// in +git1-2. The build files in the tagged commit choose them.
	additions = regexp.MustCompile(`\A(\+[A-Za-z][\w.]*)?(-[0-9][\w.+~]*)?\z`)
	// numbers matches a version of one to three numbers. Its groups omit leading zeros.
	numbers = regexp.MustCompile(`\A0*([0-9]+)(?:\.0*([0-9]+))?(?:\.0*([0-9]+))?\z`)
)

// isSpellingOf reports whether version, the version of a package of the given kind, is one
// of the ways to write tagVersion. The package may add an epoch, metadata and
// a revision.
func isSpellingOf(kind, version, tagVersion string) bool {
	version = epoch.ReplaceAllString(version, "")
	return slices.ContainsFunc(spellingsOf(kind, tagVersion), func(s string) bool {
		rest, ok := strings.CutPrefix(version, s)
		return ok && additions.MatchString(rest)
	})
}

// spellingsOf returns the ways to write tagVersion in a package of the given
// kind, or nil if there is none. In each of them, the package manager sorts a pre-release
// before its release. For example, 1.2.0-rc1 becomes 1.2.0~rc1 in a deb.
func spellingsOf(kind, tagVersion string) []string {
	// The appended "+" makes end the length of a version that has neither a pre-release nor
	// metadata.
	end := strings.IndexAny(tagVersion+"+", "-+")
	release := tagVersion[:end]
	suffixes := []string{tagVersion[end:]}
	if pre, ok := strings.CutPrefix(tagVersion[end:], "-"); ok {
		underscored := strings.ReplaceAll(pre, "-", "_")
		switch {
		case kind != pacman:
			suffixes = []string{"~" + pre, "~" + underscored}
		// For pacman, a pre-release that begins with a letter follows directly: 1.2.0rc1.
		case strings.IndexFunc(pre, unicode.IsLetter) == 0:
			suffixes = []string{underscored}
		default:
			// pacman's pre-releases have no separator, so 1.2-1 would become the different version 1.21.
			return nil
		}
	}
	var all []string
	for _, suffix := range suffixes {
		all = append(all, release+suffix)
		// nfpm writes three numbers without leading zeros, so the tag 1.02 becomes 1.2.0.
		if m := numbers.FindStringSubmatch(release); m != nil {
			all = append(all, m[1]+"."+cmp.Or(m[2], "0")+"."+cmp.Or(m[3], "0")+suffix)
		}
	}
	return all
}

// VersionFromTag returns tagVersion as a package of the given kind writes it, without an epoch or
// a revision. It returns tagVersion itself if the kind cannot express that version.
func VersionFromTag(kind, tagVersion string) string {
	if all := spellingsOf(kind, tagVersion); all != nil {
		return all[0]
	}
	return tagVersion
}

package gitsource

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/pure/pep440"
)

// versionStarts find the version in an element of a tag. The first one that matches counts, so
// that digits in a project's name are not taken for it: 389-ds-2.4, iso-8859-v1.2, go1.22.
var versionStarts = []*regexp.Regexp{
	regexp.MustCompile(`^[vV]?\.?(\d+\.\d.*)`),
	regexp.MustCompile(`[-_@][vV]?(\d+\.\d.*)`),
	regexp.MustCompile(`^[vV]?(\d.*)`),
	regexp.MustCompile(`^\D*(\d+\.\d.*)`),
	regexp.MustCompile(`[-_@][vV]?(\d.*)`),
	regexp.MustCompile(`(\d.*)`),
}

// underscored matches a version in the style of CVS, such as 8_5_0.
var underscored = regexp.MustCompile(`^\d+(_\d+)+`)

// TagVersion returns the one version that a tag names. That is 1.2 for the tags 1.2, v1.2,
// hello-1.2, hello/v1.2, hello@1.2 and HELLO_1_2. A tag without digits names its last element.
func TagVersion(tag string) string {
	elements := strings.Split(tag, "/")
	for _, element := range slices.Backward(elements) {
		for _, start := range versionStarts {
			if m := start.FindStringSubmatch(element); m != nil {
				return underscored.ReplaceAllStringFunc(m[1], func(s string) string { return strings.ReplaceAll(s, "_", ".") })
			}
		}
	}
	return elements[len(elements)-1]
}

// CheckVersion returns an error that wraps [ErrContradiction] unless a tag names a version, in
// the sense of [TagVersion] and [pep440.Equal].
func CheckVersion(tag, version string) error {
	if named := TagVersion(tag); !pep440.Equal(named, version) {
		return contradiction("tag %q names version %q, not %q", tag, named, version)
	}
	return nil
}

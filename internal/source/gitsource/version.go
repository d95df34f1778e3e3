package gitsource

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// versionStarts are the patterns that find the version in a path element of a tag. They are
// tried in order, so that digits in a project's name, as in 389-ds-2.4, are not mistaken
// for the version. In that order, they are meant for v1.2, hello-1.2, v7, go1.22, hello-7
// and r7.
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

// TagVersion returns the version in tag. That is 1.2 for the tags 1.2, v1.2, hello-1.2,
// hello/v1.2, hello@1.2 and HELLO_1_2. For a tag without digits, it returns the last path
// element.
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

// CheckVersion returns an error that wraps [ErrContradiction] unless the [TagVersion] of
// tag equals version according to [pkgname.SamePythonVersion].
func CheckVersion(tag, version string) error {
	if named := TagVersion(tag); !pkgname.SamePythonVersion(named, version) {
		return contradiction("tag %q names version %q, not %q", tag, named, version)
	}
	return nil
}

package builddiff

import (
	"regexp"
	"slices"
	"strings"
)

var (
	versionInName = regexp.MustCompile(`\d+(\.\d+)+`)
	extension     = regexp.MustCompile(`(\.pkg)?(\.tar)?\.[a-z][a-z0-9]{0,5}\z`)
	tarExtension  = regexp.MustCompile(`\A\.(tar(\..*)?|tgz|tbz2?|txz|tzst)\z`)
	separators    = strings.NewReplacer("_", "-", ".", "-")
)

// WithoutVersion returns the name of a file with 0 in place of each dotted number, such as
// 1.2.3.
func WithoutVersion(name string) string { return versionInName.ReplaceAllString(name, "0") }

// normalizedName removes the differences in version, case and separators from name.
// Python's tools change the case and separators of a project's name.
func normalizedName(name string) string {
	return separators.Replace(strings.ToLower(WithoutVersion(name)))
}

// formatOf returns the extension of name, or ".tar" for any kind of tarball.
func formatOf(name string) string {
	return tarExtension.ReplaceAllString(extension.FindString(name), ".tar")
}

// Counterpart returns the index of the file in built with which the file called name should
// be compared, or -1. It tries ever looser rules until exactly one file matches: the same
// name, the same name apart from the version, a similar name, the same extension, and the
// same format.
//
// given lists all files that the caller wants to compare. The last three rules skip a built
// file whose name is in given, because that file has its own counterpart. All names are
// base names.
func Counterpart(name string, given, built []string) int {
	for _, rule := range []struct {
		key    func(string) string
		except []string
	}{
		{func(name string) string { return name }, nil},
		{WithoutVersion, nil}, // A maintainer's last release is older than the checkout.
		{normalizedName, given},
		{extension.FindString, given},
		{formatOf, given},
	} {
		var candidates []int
		wanted := rule.key(name)
		for i, other := range built {
			if rule.key(other) == wanted && !slices.Contains(rule.except, other) {
				candidates = append(candidates, i)
			}
		}
		if len(candidates) == 1 {
			return candidates[0]
		}
	}
	return -1
}

// NameDiffers returns the report line for a file that is compared with a built file of
// another name.
func NameDiffers(built string) string {
	return "the name differs: the built file is named " + quote(built)
}

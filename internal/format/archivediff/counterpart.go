package archivediff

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

// WithoutVersion returns the name of a file with 0 in place of its version.
func WithoutVersion(name string) string { return versionInName.ReplaceAllString(name, "0") }

// normalizedName ignores what Python's tools change in the name of a project.
func normalizedName(name string) string {
	return separators.Replace(strings.ToLower(WithoutVersion(name)))
}

// formatOf is the extension of a name, but the same for all tarballs.
func formatOf(name string) string {
	return tarExtension.ReplaceAllString(extension.FindString(name), ".tar")
}

// Counterpart chooses the built file with which a file is compared, and returns its index or -1. It
// takes the file of the same name, or else the only file with a similar name, or else the only file
// of the same format that is not among the given files. All arguments are names without directories.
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

// NameDiffers is the line which says that a file is compared with a built file of another name.
func NameDiffers(built string) string {
	return "the name differs: the built file is named " + quote(built)
}

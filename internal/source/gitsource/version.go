package gitsource

import (
	"regexp"
	"slices"
	"strings"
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
// the sense of [TagVersion] and [SameVersion].
func CheckVersion(tag, version string) error {
	if named := TagVersion(tag); !SameVersion(named, version) {
		return contradiction("tag %q names version %q, not %q", tag, named, version)
	}
	return nil
}

// SameVersion reports whether two versions are the same text, or equal by the rules of Python
// packages (PEP 440). So 1.2.0-rc.1 equals 1.2rc1, and also Debian's 1.2~rc1.
func SameVersion(a, b string) bool {
	normal, ok := normalVersion(a)
	other, _ := normalVersion(b)
	return a == b || ok && normal == other
}

var pythonVersion = regexp.MustCompile(`^v?(?:(\d+)!)?(\d+(?:\.\d+)*)` +
	`(?:[-_.~]?(alpha|a|beta|b|preview|pre|c|rc)[-_.]?(\d*))?` +
	`(-\d+|[-_.]?(?:post|rev|r)[-_.]?\d*)?` +
	`([-_.~]?dev[-_.]?\d*)?` +
	`(?:\+([a-z0-9]+(?:[-_.][a-z0-9]+)*))?$`)

// versionParts is a version in a form that compares with ==. A part is empty if it is absent.
type versionParts struct{ epoch, release, pre, post, dev, local string }

func normalVersion(version string) (versionParts, bool) {
	m := pythonVersion.FindStringSubmatch(strings.ToLower(version))
	if m == nil {
		return versionParts{}, false
	}
	// number returns the digits at the end of s without leading zeros. None are 0.
	number := func(s string) string {
		return "0" + strings.TrimLeft(s[len(strings.TrimRight(s, "0123456789")):], "0")
	}
	release := strings.Split(m[2], ".")
	for i := range release {
		release[i] = number(release[i])
	}
	for len(release) > 1 && release[len(release)-1] == "0" {
		release = release[:len(release)-1]
	}
	v := versionParts{epoch: number(m[1]), release: strings.Join(release, "."), local: strings.NewReplacer("-", ".", "_", ".").Replace(m[7])}
	switch m[3] {
	case "":
	case "a", "alpha", "b", "beta":
		v.pre = m[3][:1] + number(m[4])
	default:
		v.pre = "rc" + number(m[4])
	}
	if m[5] != "" {
		v.post = number(m[5])
	}
	if m[6] != "" {
		v.dev = number(m[6])
	}
	return v, true
}

package pkgname

import (
	"regexp"
	"strings"
)

// This file compares versions as Python packages do.

// SamePythonVersion reports whether two versions are the same text, or equal by the rules of Python
// packages (PEP 440). So 1.2.0-rc.1 equals 1.2rc1, and also Debian's 1.2~rc1.
func SamePythonVersion(a, b string) bool {
	if a == b {
		return true
	}
	normalA, validA := normalVersion(a)
	normalB, validB := normalVersion(b)
	return validA && validB && normalA == normalB
}

// pythonVersion matches a version in lower case. Its groups are the epoch, the release, the kind and the
// number of a pre-release, the post-release, the development release, and the local version.
var pythonVersion = regexp.MustCompile(`^v?(?:(\d+)!)?(\d+(?:\.\d+)*)` +
	`(?:[-_.~]?(alpha|a|beta|b|preview|pre|c|rc)[-_.]?(\d*))?` +
	`(-\d+|[-_.]?(?:post|rev|r)[-_.]?\d*)?` +
	`([-_.~]?dev[-_.]?\d*)?` +
	`(?:\+([a-z0-9]+(?:[-_.][a-z0-9]+)*))?$`)

// versionParts is a version in a form that compares with ==. An absent epoch is "0", and
// any other absent part is empty.
type versionParts struct{ epoch, release, pre, post, dev, local string }

// normalVersion returns the normalized parts of a version, or false if [pythonVersion] does
// not match it.
func normalVersion(version string) (versionParts, bool) {
	m := pythonVersion.FindStringSubmatch(strings.ToLower(version))
	if m == nil {
		return versionParts{}, false
	}
	epoch, release, preKind, preNumber, post, dev, local := m[1], m[2], m[3], m[4], m[5], m[6], m[7]
	v := versionParts{
		epoch:   normalNumber(epoch),
		release: normalRelease(release),
		local:   strings.NewReplacer("-", ".", "_", ".").Replace(local),
	}
	switch preKind {
	case "":
	case "a", "alpha", "b", "beta":
		v.pre = preKind[:1] + normalNumber(preNumber)
	default:
		v.pre = "rc" + normalNumber(preNumber)
	}
	if post != "" {
		v.post = normalNumber(post)
	}
	if dev != "" {
		v.dev = normalNumber(dev)
	}
	return v, true
}

// normalRelease returns the same text for equal releases, such as 1.2, 1.02 and 1.2.0.
func normalRelease(release string) string {
	numbers := strings.Split(release, ".")
	for i := range numbers {
		numbers[i] = normalNumber(numbers[i])
	}
	for len(numbers) > 1 && numbers[len(numbers)-1] == "0" {
		numbers = numbers[:len(numbers)-1]
	}
	return strings.Join(numbers, ".")
}

// normalNumber returns the digits at the end of s with exactly one leading zero, so that the result
// is never empty. A missing number counts as 0.
func normalNumber(s string) string {
	digitsAt := len(strings.TrimRight(s, "0123456789"))
	return "0" + strings.TrimLeft(s[digitsAt:], "0")
}

// Package pep440 compares versions as Python packages do.
package pep440

import (
	"regexp"
	"strings"
)

// Equal reports whether two versions are the same text, or equal by the rules of Python
// packages (PEP 440). So 1.2.0-rc.1 equals 1.2rc1, and also Debian's 1.2~rc1.
func Equal(a, b string) bool {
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

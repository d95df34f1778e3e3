package packaging

import (
	"regexp"
	"strings"
)

var nameSeparators = regexp.MustCompile(`[-_.]+`)

// normalizeProjectName returns the normal form of a Python project's name (PEP 503).
func normalizeProjectName(name string) string {
	return strings.ToLower(nameSeparators.ReplaceAllString(name, "-"))
}

// versionPattern matches every valid spelling of a lower-case Python version (PEP 440,
// appendix B). Its groups are the epoch (1), the release (2), the pre-release (3, 4), the
// post-release (5, or 6 and 7), the development release (8, 9) and the local version (10).
var versionPattern = regexp.MustCompile(`\Av?(?:(\d+)!)?(\d+(?:\.\d+)*)` +
	`(?:[-_.]?(alpha|a|beta|b|preview|pre|c|rc)[-_.]?(\d*))?` +
	`(?:-(\d+)|[-_.]?(post|rev|r)[-_.]?(\d*))?` +
	`(?:[-_.]?(dev)[-_.]?(\d*))?` +
	`(?:\+([a-z0-9]+(?:[-_.][a-z0-9]+)*))?\z`)

// normalizeProjectVersion normalizes the spelling of a PEP 440 version, so that versions
// can be tested for equality as strings: v1.0-Alpha becomes 1a0. Leading zeros in the local
// version, after the +, are kept. It returns an invalid version unchanged.
func normalizeProjectVersion(version string) string {
	m := versionPattern.FindStringSubmatch(strings.ToLower(strings.TrimSpace(version)))
	if m == nil {
		return version
	}
	var out strings.Builder
	if epoch := normalizeNumber(m[1]); epoch != "0" {
		out.WriteString(epoch + "!")
	}
	release := strings.Split(m[2], ".")
	for i := range release {
		release[i] = normalizeNumber(release[i])
	}
	for len(release) > 1 && release[len(release)-1] == "0" {
		release = release[:len(release)-1]
	}
	out.WriteString(strings.Join(release, "."))
	if m[3] != "" {
		phase := map[string]string{"alpha": "a", "beta": "b", "preview": "rc", "pre": "rc", "c": "rc"}[m[3]]
		if phase == "" {
			phase = m[3]
		}
		out.WriteString(phase + normalizeNumber(m[4]))
	}
	if m[5] != "" || m[6] != "" {
		out.WriteString(".post" + normalizeNumber(m[5]+m[7]))
	}
	if m[8] != "" {
		out.WriteString(".dev" + normalizeNumber(m[9]))
	}
	if m[10] != "" {
		out.WriteString("+" + nameSeparators.ReplaceAllString(m[10], "."))
	}
	return out.String()
}

// normalizeNumber strips leading zeros from digits. It returns "0" for an empty string.
func normalizeNumber(digits string) string {
	digits = strings.TrimLeft(digits, "0")
	if digits == "" {
		return "0"
	}
	return digits
}

package pkgname

import "strings"

// SplitSourceRPM returns the name and the version in the file name of a source rpm, which has
// the form NAME-VERSION-RELEASE.src.rpm. The ".src" may also be ".nosrc" or missing. The
// version includes the release.
//
// ok is false for other texts, such as the "(none)" that some libraries write into a
// package instead of its source rpm. No client needs a source rpm, so callers treat such a
// package as its own source.
func SplitSourceRPM(fileName string) (name, version string, ok bool) {
	stem, isRPM := strings.CutSuffix(fileName, ".rpm")
	stem = strings.TrimSuffix(stem, ".src")
	stem = strings.TrimSuffix(stem, ".nosrc")
	// Neither the version nor the release contains a hyphen.
	beforeRelease := strings.LastIndexByte(stem, '-')
	beforeVersion := strings.LastIndexByte(stem[:max(beforeRelease, 0)], '-')
	if !isRPM || beforeVersion <= 0 {
		return "", "", false
	}
	return stem[:beforeVersion], stem[beforeVersion+1:], true
}

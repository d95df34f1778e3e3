package remote

import "regexp"

// A step is a group of files that are uploaded to a bucket together.
type step int

// The steps, in the order of an upload. Each file is uploaded before the files that refer
// to it, so no client requests a file too early, and no cache stores that it was missing.
const (
	stepLists step = iota // lists whose names contain their digests
	stepPackages
	stepEvidence // also any file that no other step takes
	stepTrust
	stepSwitch // apt's InRelease and pacman's database of files
	stepBesideIndex
	// dnf and zypper fail while repomd.xml and its signature do not match, so nothing comes between them.
	stepSignature
	// publish reads Release, repomd.xml or NAME.db. They come last, so the next job notices an incomplete upload.
	stepLast

	stepCount
)

// stepRules assigns each file that is not a package to its step. The first rule that
// matches applies. The patterns are matched against the name with a leading slash.
var stepRules = []struct {
	pattern *regexp.Regexp
	step    step
}{
	{regexp.MustCompile(`/by-hash/.*/.{32,}$|/repodata/.{32,}\.xml\.gz$`), stepLists},
	{regexp.MustCompile(`/repodata/repomd\.xml\.asc$`), stepSignature},
	{regexp.MustCompile(`/InRelease$|\.files(\.sig|\.evidence\.json|\.tar.*)?$`), stepSwitch},
	{regexp.MustCompile(`/dists/.*/Release$|/repodata/repomd\.xml$|\.db$|^/` + regexp.QuoteMeta(markerName) + `$`), stepLast},
	{regexp.MustCompile(`/dists/|/repodata/|\.db(\.sig|\.evidence\.json|\.tar.*)$`), stepBesideIndex},
	{regexp.MustCompile(`/(trust|notices|\.inventory)\.json$`), stepTrust},
}

func stepOf(name string) step {
	if isPackage(name) {
		return stepPackages
	}
	for _, rule := range stepRules {
		if rule.pattern.MatchString("/" + name) {
			return rule.step
		}
	}
	return stepEvidence
}

// cacheControl returns the value of the header Cache-Control for the files of the step.
func (s step) cacheControl() string {
	switch s {
	case stepLists:
		return "public, max-age=31536000, immutable"
	case stepPackages:
		// A publisher can remove a package, and can then give its name to other bytes.
		return "public, max-age=300"
	default:
		// Some caches ignore no-cache, and read only max-age.
		return "no-cache, max-age=0"
	}
}

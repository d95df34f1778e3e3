package remote

import "regexp"

// A step is a group of files that are uploaded to a bucket together. A bucket has no atomic
// update, so clients can see the state after any step.
type step int

// The steps, in the order of an upload. Packages and lists that are named by their digests
// come before the indexes that refer to them, so that no client requests them too early,
// and no cache stores that they were missing.
const (
	stepLists step = iota // lists whose names contain their digests
	stepPackages
	stepEvidence // also any file that no other step takes
	// stepTrust has trust.json, notices.json and .inventory.json.
	stepTrust
	stepSwitch // apt's InRelease, which switches apt to the new state, and pacman's NAME.files
	// stepBesideIndex has the other files in dists/ and repodata/, and the signature,
	// evidence and archive of pacman's NAME.db.
	stepBesideIndex
	// stepSignature has the signature of repomd.xml. dnf and zypper fail while the two do
	// not match, so this step directly precedes that of repomd.xml.
	stepSignature
	// stepLast has Release, repomd.xml and NAME.db, which reprosign publish reads, and
	// [markerName], which shows that the other files have Cache-Control headers. They come
	// last, so that the next run notices an incomplete upload.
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

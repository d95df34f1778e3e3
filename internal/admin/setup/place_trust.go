package setup

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

// WroteTrustFile reports whether trustFile, the file with the policy that a command trusts,
// is the policy.json beside settingsFile, in a directory that reprosign init has set up or
// in which a rebuilder or publisher has joined.
func WroteTrustFile(settingsFile, trustFile string) bool {
	p, ok := placeWithTrustFile(settingsFile, trustFile)
	return ok && p.wasSetUp()
}

// IsTrustFileOfSecret reports whether settingsFile and trustFile come from a publisher's CI
// secret: its keys and settings, which a CI job has unpacked.
func IsTrustFileOfSecret(settingsFile, trustFile string) bool {
	p, ok := placeWithTrustFile(settingsFile, trustFile)
	return ok && !p.wasSetUp() && osfile.NameExists(p.Public(packedKey))
}

// placeWithTrustFile returns the directory of settingsFile, and reports whether trustFile is its policy.json.
func placeWithTrustFile(settingsFile, trustFile string) (Place, bool) {
	if settingsFile == "" {
		return Place{}, false
	}
	p := Place{Dir: filepath.Dir(settingsFile)}
	// Use Lstat, because a symlink points to a file that somebody else maintains.
	written, err := os.Lstat(p.Public(policyFile))
	if err != nil {
		return Place{}, false
	}
	used, err := os.Stat(trustFile)
	return p, err == nil && os.SameFile(written, used)
}

// wasSetUp reports whether p has the stored answers of init, or the join request of a
// rebuilder or publisher. A CI secret contains none of these.
func (p Place) wasSetUp() bool {
	files := []string{p.Public(AnswersFile), p.requestOf(rebuilderName), p.requestOf(publisherName)}
	return slices.ContainsFunc(files, osfile.NameExists)
}

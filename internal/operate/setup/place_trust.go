package setup

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

// WroteTrustFile reports whether init or join wrote trustFile, together with the settings in settingsFile.
func WroteTrustFile(settingsFile, trustFile string) bool {
	p, ok := placeWithTrustFile(settingsFile, trustFile)
	return ok && p.wasSetUp()
}

// IsTrustFileOfSecret reports whether settingsFile and trustFile come from an unpacked secret of a publisher.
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

// wasSetUp reports whether p has the answers of init or the request of join. A CI secret contains neither.
func (p Place) wasSetUp() bool {
	files := []string{p.Public(AnswersFile), p.requestOf(rebuilderName), p.requestOf(publisherName)}
	return slices.ContainsFunc(files, osfile.NameExists)
}

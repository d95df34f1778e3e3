package backend

import (
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
)

// oldFilesMarker is created in the scratch directory when git misses an object.
const oldFilesMarker = ".git-missed-objects"

// missedOldFiles returns the failure of a build in which git required more than the history has,
// else nil. Its status does not count: $(git log -1 -- FILE) would just be empty on all rebuilders.
func missedOldFiles(site *Site) error {
	if _, err := os.Lstat(filepath.Join(site.Build, oldFilesMarker)); err == nil {
		return failure(attest.BuildFailed, "the build asked git for files of earlier commits (as git log -- PATH does), which builds do not have; "+
			"remove that call, or write history: false in %s to show git only one commit", project.FileName)
	}
	return nil
}

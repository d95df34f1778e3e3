package backend

import (
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
)

// oldFilesMarker is created in the scratch directory when git misses an object.
const oldFilesMarker = ".git-missed-objects"

// checkHistorySufficed returns the failure of a build in which git required more than the history has,
// else nil. Its status does not count: $(git log -1 -- FILE) would just be empty on all rebuilders.
func checkHistorySufficed(site *Site) error {
	_, err := os.Lstat(filepath.Join(site.Build, oldFilesMarker))
	missed := err == nil
	switch {
	case !missed:
		return nil
	case site.checkout.FullHistory:
		return failure(attest.BuildFailed, "the build asked git for files of earlier commits of a submodule, which history: full does not provide; remove that call")
	}
	return failure(attest.BuildFailed, "the build asked git for files of earlier commits (as git log --stat does), which requires history: full in %s; "+
		"add that setting, or remove the call", project.FileName)
}

package backend

import (
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
)

// oldFilesMarker is the file that shows that a build needed more Git history than it got.
// By default, a checkout lacks the files of earlier commits. The checkout is set up so that
// git creates the marker in the build's scratch directory when git needs a missing object.
const oldFilesMarker = ".git-missed-objects"

// checkHistorySufficed returns a failure if git needed objects during the build that the
// checkout lacks. This applies even if the build succeeded, because something like $(git
// log -1 -- FILE) would silently be empty on all rebuilders.
func checkHistorySufficed(site *Site) error {
	_, err := os.Lstat(filepath.Join(site.Build, oldFilesMarker))
	missed := err == nil
	switch {
	case !missed:
		return nil
	case site.checkout.FullHistory:
		return failuref(attest.BuildFailed, "the build asked git for files of earlier commits of a submodule, which history: full does not provide; remove that call")
	}
	return failuref(attest.BuildFailed, "the build asked git for files of earlier commits (as git log --stat does), which requires history: full in %s; "+
		"add that setting, or remove the call", project.FileName)
}

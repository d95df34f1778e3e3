package localbuild

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// checkPublishable returns an error if one of the built files in dir is a package that
// reprosign publish would refuse even in an empty repository. Unless [job.isForClaim] is
// true, it also prints the warnings of a preview of the publication. The author can then
// fix the package before a release has used up its version.
func (j *job) checkPublishable(files attest.Artifacts, dir string) error {
	var paths []string
	for _, file := range files {
		path := filepath.Join(dir, file.Name)
		paths = append(paths, path)
		if err := repodir.CheckPackage(path); err != nil {
			return failure.New(failure.Refused, fmt.Errorf("publish would refuse %s: %w", file.Name, err))
		}
	}
	if !j.isForClaim() {
		submit.PreviewPublication(j.Progress, j.work.Recipe, paths)
	}
	return nil
}

// isForClaim reports whether --once and --out are both set. A CI job uses them to build
// files for submit --claim, which declares the publisher's own build. That command gives
// the same warnings about the packages and the tree, so the job would print them twice.
func (j *job) isForClaim() bool { return j.Once && j.Out != "" }

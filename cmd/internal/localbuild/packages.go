package localbuild

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	packagerepo "github.com/reprosign/reprosign/internal/format/repository"
)

// checkPublishable refuses the built files in dir if publish would refuse a package among them. The author
// can then fix the package before a release has used up its version.
func checkPublishable(files attest.Artifacts, dir string) error {
	for _, file := range files {
		if err := packagerepo.CheckPackage(filepath.Join(dir, file.Name)); err != nil {
			return failure.New(failure.Refused, fmt.Errorf("publish would refuse %s: %w", file.Name, err))
		}
	}
	return nil
}

package publisher

import (
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/repository"
)

// PreviewPublication says which packages among the files of a release publish would leave out or refuse,
// because of their names or because of each other. It only warns: the packages may not be meant for a repository.
func (p Progress) PreviewPublication(recipe attest.Recipe, paths []string) {
	preview := repository.PreviewFiles(paths, recipe.Backend == attest.GitBackend)
	for _, choice := range preview.Choices {
		p.Notef("%v", choice)
	}
	for _, warning := range preview.Warnings {
		p.Warnf("%s", warning)
	}
}

// warnOfUnpublishable warns of the claimed files that publish would refuse.
func (c *Client) warnOfUnpublishable(recipe attest.Recipe, claimed []string) {
	for _, path := range claimed {
		if err := repository.CheckPackage(path); err != nil {
			c.Progress.Warnf("publish would refuse %s: %v", filepath.Base(path), err)
		}
	}
	c.Progress.PreviewPublication(recipe, claimed)
}

package repodir

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// Provides reports whether the package e provides the virtual package name, without a
// version. content is the index file that lists e. An rpm index must be in the cache,
// because only its lists have the relations.
func (c *Cache) Provides(content []byte, e repoindex.Entry, name string) bool {
	for line := range strings.SplitSeq(e.Relations, "\n") {
		if list, found := strings.CutPrefix(line, "provides: "); found && slices.Contains(strings.Split(list, ","), name) {
			return true
		}
	}
	packages, _ := c.lookUp(content)
	return slices.ContainsFunc(packages, func(p indexEntry) bool {
		return p.file == e.File && slices.Contains(rpm{}.linesOf(p).Relations("provides"), rpmindex.Relation{Name: name})
	})
}

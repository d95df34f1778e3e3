package repodir

import (
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/retention"
)

func (apt) relations(p indexEntry) retention.Relations {
	// The text was written from parsed fields. An entry of [NotReplacedBy] has none.
	fields, _ := deb822.NewReader(strings.NewReader(p.text)).Next()
	return retention.Relations{
		Requires:  lint.DebConditions(fields.Get("Pre-Depends") + "," + fields.Get("Depends")),
		Conflicts: lint.DebConditions(fields.Get("Breaks") + "," + fields.Get("Conflicts")),
		Provides:  lint.DebConditions(fields.Get("Provides")),
	}
}

func (w rpm) relations(p indexEntry) retention.Relations {
	if p.architecture == pkgname.RPMSourceArchitecture {
		return retention.Relations{} // The relations of a source rpm are about its build.
	}
	lines := w.linesOf(p)
	provides := lint.RPMConditions(lines.Relations("provides"))
	for _, path := range lines.PrimaryFiles() {
		provides = append(provides, lint.Condition{Name: path})
	}
	return retention.Relations{
		Requires:  lint.RPMConditions(lines.Relations("requires")),
		Conflicts: lint.RPMConditions(lines.Relations("conflicts")),
		Provides:  provides,
	}
}

// relations returns nothing, because a database has only one version of each package.
func (pacman) relations(indexEntry) retention.Relations { return retention.Relations{} }

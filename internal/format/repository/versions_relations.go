package repository

import (
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/pure/readable"
	"github.com/reprosign/reprosign/internal/pure/retention"
	"github.com/reprosign/reprosign/internal/pure/rpmname"
)

func (apt) relations(p indexEntry) retention.Relations {
	// The text was written from parsed fields. An entry of [NotReplacedBy] has none.
	fields, _ := deb822.NewReader(strings.NewReader(p.text)).Next()
	return retention.Relations{
		Requires:  readable.DebConditions(fields.Get("Pre-Depends") + "," + fields.Get("Depends")),
		Conflicts: readable.DebConditions(fields.Get("Breaks") + "," + fields.Get("Conflicts")),
		Provides:  readable.DebConditions(fields.Get("Provides")),
	}
}

func (w rpm) relations(p indexEntry) retention.Relations {
	if p.architecture == rpmname.SourceArchitecture {
		return retention.Relations{} // The relations of a source rpm are about its build.
	}
	lines := w.linesOf(p)
	provides := readable.RPMConditions(lines.Relations("provides"))
	for _, path := range lines.PrimaryFiles() {
		provides = append(provides, readable.Condition{Name: path})
	}
	return retention.Relations{
		Requires:  readable.RPMConditions(lines.Relations("requires")),
		Conflicts: readable.RPMConditions(lines.Relations("conflicts")),
		Provides:  provides,
	}
}

// relations returns nothing, because a database has only one version of each package.
func (pacman) relations(indexEntry) retention.Relations { return retention.Relations{} }

// Package installed compares the packages that are installed on a system with the export of a
// dashboard. It does the work of reprosign installed.
//
// It compares names and versions, because package managers do not keep the files that they
// install, and it trusts the export. Call [Read] or [ReadDpkg], and then [Compare].
package installed

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/words"
)

// Status is what is known about a version of a package.
type Status string

// The statuses.
const (
	Signed     Status = "signed"
	Decided    Status = "decided" // and not signed yet
	Differs    Status = "differs"
	Withdrawn  Status = "withdrawn"
	NotRebuilt Status = "not rebuilt"
)

var (
	// urgency is the order of a report.
	urgency = []Status{Withdrawn, Differs, NotRebuilt, Decided, Signed}
	// precedence decides for a version that is in several suites: the later status wins.
	precedence = []Status{NotRebuilt, Differs, Decided, Signed, Withdrawn}
)

// Package is an installed package. [Compare] sets the members from Status on.
type Package struct {
	Name         string        `json:"name"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Status       Status        `json:"status"`
	Release      attest.Digest `json:"release,omitzero"`
	// Other is the newest version that was rebuilt, if the installed one was not.
	Other       string `json:"otherVersion,omitzero"`
	OtherStatus Status `json:"otherStatus,omitzero"`

	kind        string // of its file, as attest/packaging names it
	fileVersion string // as in the name of its file
}

// Report is the result of [Compare].
type Report struct {
	Installed int            `json:"installed"` // number of packages
	Counts    map[Status]int `json:"counts"`    // Decided and Withdrawn only if they occur
	Packages  []Package      `json:"packages"`  // those that need attention first
	// Unrelated says that the export has no result for any version of any installed package.
	Unrelated bool `json:"-"`
}

// Options select what [Compare] considers and reports.
type Options struct {
	Suite string // compare only with this suite; "" means all
	All   bool   // list signed packages too
}

// Compare looks up packages in an export. It changes the packages.
func Compare(packages []Package, export Export, o Options) (Report, error) {
	byName := map[string][]*Package{}
	for i := range packages {
		p := &packages[i]
		p.Status = NotRebuilt
		byName[p.Name] = append(byName[p.Name], p)
	}
	err := export.each(func(e exported) {
		for _, p := range byName[e.Name] {
			if e.Kind == p.kind && e.Architecture == p.Architecture && (o.Suite == "" || e.Suite == o.Suite) {
				p.learn(e)
			}
		}
	})
	if err != nil {
		return Report{}, err
	}
	return report(packages, o.All), nil
}

// learn records what is known about the installed version, or about the newest other one.
func (p *Package) learn(e exported) {
	status := e.status()
	switch same := e.Version == p.Version || e.Version == p.fileVersion; {
	case same && slices.Index(precedence, status) > slices.Index(precedence, p.Status):
		p.Status, p.Release = status, e.Release
	case !same && e.Newest && status != NotRebuilt:
		p.Other, p.OtherStatus = e.Version, status
	}
}

func report(packages []Package, all bool) Report {
	r := Report{Installed: len(packages), Counts: map[Status]int{Signed: 0, Differs: 0, NotRebuilt: 0}, Unrelated: true}
	for _, p := range packages {
		r.Counts[p.Status]++
		if p.Status != NotRebuilt || p.Other != "" {
			r.Unrelated = false
		}
		if p.Status != NotRebuilt {
			p.Other, p.OtherStatus = "", ""
		}
		if all || p.Status != Signed {
			p.Name, p.Version, p.Architecture, p.Other = words.Plain(p.Name), words.Plain(p.Version), words.Plain(p.Architecture), words.Plain(p.Other)
			r.Packages = append(r.Packages, p)
		}
	}
	slices.SortStableFunc(r.Packages, func(a, b Package) int {
		return cmp.Or(cmp.Compare(slices.Index(urgency, a.Status), slices.Index(urgency, b.Status)), strings.Compare(a.Name, b.Name))
	})
	return r
}

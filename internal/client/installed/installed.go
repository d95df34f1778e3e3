// Package installed compares the packages that are installed on a system with a dashboard's
// export, a list of packages with their rebuild results. It implements reprosign installed.
//
// It compares names and versions, because package managers do not keep the package files,
// and it trusts the export. Call [Read] or [ReadDpkg], [System.Select], and then [Compare].
package installed

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// Status is the rebuild status of a package version.
type Status string

// The statuses.
const (
	Signed   Status = "signed"
	Decided  Status = "decided"  // permitted to be signed, but not signed yet
	Approved Status = "approved" // signed by approval, and not rebuilt
	// the builds of this version differ
	Differs    Status = "differs"
	Withdrawn  Status = "withdrawn"
	Stolen     Status = "stolen" // its release needed a key that is declared stolen
	NotRebuilt Status = "not rebuilt"
)

var (
	// Statuses are all statuses, the most urgent one last.
	Statuses = []Status{Signed, Decided, NotRebuilt, Approved, Differs, Stolen, Withdrawn}
	// precedence ranks the statuses of a version that is in several suites: the later
	// status wins.
	precedence = []Status{NotRebuilt, Approved, Differs, Stolen, Decided, Signed, Withdrawn}
	// comparisons breaks ties between releases of the same status: the later value wins.
	comparisons = []pkgstatus.Comparison{pkgstatus.BuiltOnce, pkgstatus.Reproduced, pkgstatus.NotReproduced}
)

// StatusWords returns [Statuses] without spaces, for a command line.
func StatusWords() (all []string) {
	for _, s := range Statuses {
		all = append(all, strings.ReplaceAll(string(s), " ", "-"))
	}
	return all
}

// ParseStatus parses a status, with spaces or with the hyphens of [StatusWords]. Its error
// is [failure.Usage].
func ParseStatus(text string) (Status, error) {
	s := Status(strings.ReplaceAll(text, "-", " "))
	if !slices.Contains(Statuses, s) {
		return "", failure.Usagef("--status is %q, must be %s", text, words.Or(StatusWords()))
	}
	return s, nil
}

// Package is an installed package. [Compare] sets Status and the exported fields after it.
type Package struct {
	Name         string        `json:"name"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Status       Status        `json:"status"`
	Insecure     bool          `json:"insecure,omitzero"` // the release's or approval's policy is marked insecure
	Release      attest.Digest `json:"release,omitzero"`  // the release behind Status, if any, also for NotRebuilt
	URL          string        `json:"url,omitzero"`      // of the page of the release, or else of the approval
	// Comparison tells whether two builds agree. It comes from a signed or decided release.
	Comparison pkgstatus.Comparison `json:"comparison,omitzero"`
	// Approval is the id of an approval of a file of this version, regardless of Status.
	// Ground describes that approval, such as "approved by 2 of 3, not rebuilt".
	Approval attest.Digest `json:"approval,omitzero"`
	Ground   string        `json:"ground,omitzero"`
	// Other is the package's newest version in a suite of the export, with its OtherStatus
	// and OtherInsecure. It is set only if that version has a result and the installed
	// version is NotRebuilt.
	Other         string `json:"otherVersion,omitzero"`
	OtherStatus   Status `json:"otherStatus,omitzero"`
	OtherInsecure bool   `json:"otherInsecure,omitzero"`

	kind        string // of its file, as attest/packaging names it
	fileVersion string // as in the name of its file
	source      string // the source's name; may be empty if the package has the same name
	record      string // for pacman, the name of its directory in the database
}

// Report is the result of [Compare]. Its counts include the packages that [Options] leaves
// out of Packages.
type Report struct {
	Installed int            `json:"installed"`          // number of packages
	Counts    map[Status]int `json:"counts"`             // Decided, Approved, Stolen and Withdrawn only if they occur
	Insecure  map[Status]int `json:"insecure,omitempty"` // how many of Counts are marked insecure
	Packages  []Package      `json:"packages"`           // the most urgent status first
	// Comparisons counts the packages that have a Comparison, by its value.
	Comparisons map[pkgstatus.Comparison]int `json:"comparisons,omitempty"`
	// Unrelated is true if no package has a result for its installed or its newest version,
	// which suggests that the export is about another distribution.
	Unrelated bool `json:"-"`
}

// Options select what [Compare] considers and reports.
type Options struct {
	Suite string   // compare only with this suite; "" means all
	All   bool     // also list the signed packages that need no attention
	Only  []Status // if not empty, list only packages with these statuses
}

// lists reports whether p belongs in [Report].Packages.
func (o Options) lists(p Package) bool {
	if len(o.Only) > 0 {
		return slices.Contains(o.Only, p.Status)
	}
	return o.All || p.Status != Signed || p.Comparison == pkgstatus.NotReproduced
}

// Compare looks up packages in an export. It is a usage error if the export has packages, but none
// of the suite.
func Compare(packages []Package, export Export, o Options) (Report, error) {
	packages = slices.Clone(packages)
	byName := map[string][]*Package{}
	for i := range packages {
		p := &packages[i]
		p.Status = NotRebuilt
		byName[p.Name] = append(byName[p.Name], p)
	}
	suites := map[string]bool{}
	err := export.each(func(e exportEntry) {
		suites[e.Suite] = true
		for _, p := range byName[e.Name] {
			if e.Kind == p.kind && e.Architecture == p.Architecture && (o.Suite == "" || e.Suite == o.Suite) {
				p.applyEntry(e)
			}
		}
	})
	if err != nil {
		return Report{}, err
	}
	applyApprovals(byName, export.Approved)
	if o.Suite != "" && len(suites) > 0 && !suites[o.Suite] {
		return Report{}, failure.Usagef("%s has no package of suite %q, only of %s", export.From, o.Suite, words.Plain(strings.Join(slices.Sorted(maps.Keys(suites)), ", ")))
	}
	return report(packages, export, o), nil
}

func (p *Package) hasVersion(version string) bool {
	return version == p.Version || version == p.fileVersion
}

// applyEntry updates p from e, an entry of the export for the same package. If e is for the
// installed version, it replaces p's result if it ranks higher in precedence, and then in
// comparisons. If e is for another version, it may set p.Other.
func (p *Package) applyEntry(e exportEntry) {
	status := e.status()
	if !p.hasVersion(e.Version) {
		if e.Newest && status != NotRebuilt {
			p.Other = e.Version
			p.OtherStatus = status
			p.OtherInsecure = e.Insecure
		}
		return
	}
	order := cmp.Or(
		cmp.Compare(slices.Index(precedence, status), slices.Index(precedence, p.Status)),
		cmp.Compare(slices.Index(comparisons, e.comparison()), slices.Index(comparisons, p.Comparison)),
	)
	// In a tie, e wins if p has no release yet, or if only p's release is insecure.
	if order > 0 || order == 0 && (p.Release.IsZero() || p.Insecure && !e.Insecure) {
		p.Status = status
		p.Comparison = e.comparison()
		p.Release = e.Release
		p.Insecure = e.Insecure && status != NotRebuilt
	}
}

// report counts packages by their results, and lists those that o selects.
func report(packages []Package, export Export, o Options) Report {
	r := Report{Installed: len(packages), Counts: map[Status]int{Signed: 0, Differs: 0, NotRebuilt: 0}, Insecure: map[Status]int{}, Unrelated: true}
	r.Comparisons = map[pkgstatus.Comparison]int{}
	for _, p := range packages {
		r.Counts[p.Status]++
		if p.Comparison != "" {
			r.Comparisons[p.Comparison]++
		}
		if p.Insecure {
			r.Insecure[p.Status]++
		}
		if p.Status != NotRebuilt || p.Other != "" {
			r.Unrelated = false
		}
		if p.Status != NotRebuilt {
			p.Other = ""
			p.OtherStatus = ""
			p.OtherInsecure = false
		}
		if o.lists(p) {
			p.Name = words.Plain(p.Name)
			p.Version = words.Plain(p.Version)
			p.Architecture = words.Plain(p.Architecture)
			p.Other = words.Plain(p.Other)
			p.URL = cmp.Or(export.page("releases", p.Release), export.page("approvals", p.Approval))
			r.Packages = append(r.Packages, p)
		}
	}
	slices.SortStableFunc(r.Packages, func(a, b Package) int {
		return cmp.Or(cmp.Compare(slices.Index(Statuses, b.Status), slices.Index(Statuses, a.Status)), strings.Compare(a.Name, b.Name))
	})
	return r
}

package pkgstatus

import (
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Comparison describes whether two builds of a decided release or file agree. One of them
// may be the publisher's own build, whose digests are called its claim. A Comparison is
// empty while the decision is not public.
type Comparison string

// The comparisons.
const (
	Reproduced     Comparison = "reproduced"      // two operators agree, or one operator and the publisher's claim
	PartlyCompared Comparison = "partly-compared" // one operator built the release, and the claim names only some files
	BuiltOnce      Comparison = "built-once"      // one operator built it, and there is no claim
	// NotReproduced means that a later try contradicts the release, or that a build differs
	// and the release does not qualify as Reproduced.
	NotReproduced Comparison = "not-reproduced"
)

// Compared is the comparison of a release.
type Compared struct {
	Comparison Comparison
	Unclaimed  []string // the files that a partial claim omits
}

// OfFile returns the comparison of one file of the release.
func (c Compared) OfFile(name string) Comparison {
	switch {
	case c.Comparison != PartlyCompared:
		return c.Comparison
	case slices.Contains(c.Unclaimed, name):
		return BuiltOnce
	}
	return Reproduced
}

// Count is one row of a suite's statistics: N packages have the values in the other fields.
// A row counts packages either by their newest version, or by their published version,
// which is the one that users get.
type Count struct {
	Suite string
	// Day is the day on which their releases were opened, or zero if that is before the
	// requested period.
	Day    time.Time
	Result string // the text of a [Result]; empty in counts of published versions
	// Rated is the category under which the reproducibility rate counts these packages: a
	// [Comparison] other than [PartlyCompared], or the value of Result if that is "failed"
	// or "waiting". In counts of published versions it is a [Rating], or empty if no version
	// is published.
	Rated    string
	Signed   bool
	Refused  bool // a later version ended unsigned; set only in counts of published versions
	Insecure bool
	N        int
}

// Rate is the reproducibility rate of all suites, from the time At on. Packages that were
// built only once count in neither number.
type Rate struct {
	At         attest.Time `json:"at"`
	Reproduced int         `json:"reproduced"`
	Packages   int         `json:"packages"`
}

// Percent returns the rate as a percentage. It rounds down, so the result is 100 only if
// all packages are reproduced.
func (r Rate) Percent() int {
	const per = 100
	return per * r.Reproduced / max(1, r.Packages)
}

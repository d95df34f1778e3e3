package standing

import (
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Comparison says whether two builds of a decided release or file agree. It is empty while the
// decision is not public.
type Comparison string

// The comparisons.
const (
	Reproduced     Comparison = "reproduced"      // two operators agree, or one operator and the publisher's claim
	PartlyCompared Comparison = "partly-compared" // one operator built the release, and the claim names only some files
	BuiltOnce      Comparison = "built-once"      // one operator built it, and there is no claim
	NotReproduced  Comparison = "not-reproduced"  // another build, or a later claim, differs
)

// Compared is the comparison of a release.
type Compared struct {
	Comparison Comparison
	Unclaimed  []string // the files that a claim about some files leaves out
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

// Count is how many packages of a suite have a result, and how the rate counts them.
type Count struct {
	Suite    string
	Day      time.Time // on which their releases were opened, or zero for earlier days than those asked for
	Result   string    // see [Result]
	Rated    string    // a [Comparison] other than [PartlyCompared], or the result if that is failed or waiting; of published versions, a [Rating]
	Signed   bool
	Refused  bool // a later version ended unsigned; only counts of published versions tell
	Insecure bool
	N        int
}

// Rate is the reproducibility rate of all suites from some time on. Packages that were built once
// are in neither number.
type Rate struct {
	At         attest.Time `json:"at"`
	Reproduced int         `json:"reproduced"`
	Packages   int         `json:"packages"`
}

// Percent returns the rate, rounded down so that only all packages are 100.
func (r Rate) Percent() int {
	const per = 100
	return per * r.Reproduced / max(1, r.Packages)
}

package coordinator

import (
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/status/standing"
)

// DayCount is how many releases of a suite that were opened on a day (UTC) are in a state.
type DayCount struct {
	Suite string
	Day   time.Time
	State State
	N     int
}

// PackageView is a [Package] and the release that says most about it.
type PackageView struct {
	Package

	ID      int32 // stays the same
	Release attest.Digest
	Suite   string
	Source  string
	State   State // of the release
	Opened  attest.Time
	Newest  bool          // of this package in its suite and architecture
	Policy  attest.Digest // of the release
	// Counted is the result of the source's [Standing], if the release counts for that.
	Counted Result
	// Published is the rating of the source's published version, if the release counts for that.
	Published standing.Rating
}

// PackageFilter narrows a list of packages. Empty fields narrow nothing.
type PackageFilter struct {
	Suite, Source, File, Name, Version, Architecture string
	Newest                                           bool // only the newest of each
	Published                                        bool // only what belongs to published versions
	// Reverse lists from the end: of one package, the file that was added last comes first.
	Reverse bool
	// After continues a list behind its last package.
	After PackagePosition
}

// PackagePosition is a package's place in the list of all, which is sorted by name and id.
type PackagePosition struct {
	Name string
	ID   int32
}

// FoundFile is a file that somebody built or published, and that is not the agreed one.
type FoundFile struct {
	Release attest.Digest
	Name    string
	Set     attest.Digest // zero if it was published and nobody built it
}

// Listed is a release as the list of all has it.
type Listed struct {
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	State        State
	Opened       attest.Time
	Deadline     attest.Time
	Policy       attest.Digest
}

// CheckpointView is a published checkpoint of the log.
type CheckpointView struct {
	Size int64
	Note []byte // with all signatures
	At   attest.Time
}

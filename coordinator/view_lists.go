package coordinator

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// PackageView is a [Package] together with the release that is most relevant for it.
type PackageView struct {
	Package

	ID      int32 // a stable ID
	Release attest.Digest
	Suite   string
	Source  string
	State   bus.State // of the release
	Opened  attest.Time
	Newest  bool          // it is the newest version of this package in its suite and architecture
	Policy  attest.Digest // of the release
	// Counted is the result for the newest version of the source (its [Standing]), if the
	// release is one of those that determine this result.
	Counted Result
	// Published is the reproducibility rating of the source's published version, if the
	// release is one of those that determine this rating.
	Published pkgstatus.Rating
}

// PackageFilter selects packages. An empty field matches all packages.
type PackageFilter struct {
	Suite, Source, File, Name, Version, Architecture string
	Newest                                           bool // only the newest version of each package
	Published                                        bool // only files of published versions
	// Reverse reverses the order, so that a package's most recently added file comes first.
	Reverse bool
	// After is the cursor for paging: the position of the last package of the previous
	// page.
	After PackagePosition
}

// PackagePosition is a package's place in the list of all packages, which is sorted by name
// and ID.
type PackagePosition struct {
	Name string
	ID   int32
}

// FoundFile is a file that a rebuilder or the publisher has built, and that differs from
// the file on which the rebuilders agreed.
type FoundFile struct {
	Release attest.Digest
	Name    string
	Set     attest.Digest // digest of the set of built files that contains it; zero if only the publisher has it
}

// Listed is the short form of a release that lists use. It is cheaper to read than a
// [View].
type Listed struct {
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	State        bus.State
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

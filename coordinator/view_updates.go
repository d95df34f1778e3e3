package coordinator

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Update is an event of a release: a change of state, or progress within a state. Examples
// of progress are that a rebuilder has answered, that the release waits for something else,
// and that one of its files was withdrawn.
//
// Updates become visible in the order of Sequence, so a reader that has seen a number
// cannot miss a lower one.
type Update struct {
	Sequence     int64
	Release      attest.Digest
	State        bus.State
	At           attest.Time
	Progress     bool // the state is the same as before
	Suite        string
	Source       string
	Version      string
	Architecture string
	Policy       attest.Digest // of the release
}

// Rebuild is the newest file of a Debian or Arch package, in the form that the dashboard
// needs to serve the API of rebuilderd, Arch Linux's rebuild server.
type Rebuild struct {
	ID            int32 // of the package
	Build         int32 // of the release, the same for all packages of one release
	Release       attest.Digest
	Suite         string
	Source        string
	SourceVersion string
	BuiltFor      string // architecture that the release was built for
	Kind          string
	Name          string
	Version       string
	Architecture  string
	Result        Result
	State         bus.State // of the release
	Opened        attest.Time
	Built         attest.Time   // when the release was decided or ended
	HasLink       bool          // there is an attestation in rebuilderd's format
	Policy        attest.Digest // of the release
	// Comparison is the lowest number among the stored reports that show how builds of this
	// file differ. It is 0 if there is no such report.
	Comparison int
}

// OpenRelease is a release in the state [bus.StateBuilding] or [bus.StateHeld].
type OpenRelease struct {
	Build        int32 // as in [Rebuild]
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	Opened       attest.Time
}

package coordinator

import "github.com/reprosign/reprosign/attest"

// Update is a change of a release's state, or news of a release whose state is the same: a
// rebuilder answered, the release waits for something else now, or its files were listed. Who
// has seen the number of an update has seen all lower ones.
type Update struct {
	Sequence     int64
	Release      attest.Digest
	State        State
	At           attest.Time
	Progress     bool // the state is the same as before
	Suite        string
	Source       string
	Version      string
	Architecture string
	Policy       attest.Digest // of the release
}

// Rebuild is the newest file of a package as programs for rebuilderd see it.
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
	State         State // of the release
	Opened        attest.Time
	Built         attest.Time   // when the release was decided or ended
	HasLink       bool          // there is an attestation in rebuilderd's format
	Policy        attest.Digest // of the release
	Comparison    int           // number of the first comparison of its file that has a text; 0 if none has
}

// OpenRelease is a release that rebuilders still build.
type OpenRelease struct {
	Build        int32 // as in [Rebuild]
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	Opened       attest.Time
}

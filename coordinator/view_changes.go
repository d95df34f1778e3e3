package coordinator

import "github.com/reprosign/reprosign/attest"

// ChangedPackage is the newest version of a package in a suite and architecture, if its
// reproducibility has changed. Either it reproduces although the admins have exempted the
// package from being rebuilt, or its builds differ although an earlier version reproduced.
type ChangedPackage struct {
	Suite        string        `json:"suite"`
	Name         string        `json:"name"`
	Architecture string        `json:"architecture"`
	Version      string        `json:"version"`
	Release      attest.Digest `json:"release"`
	Opened       attest.Time   `json:"opened"` // when the release was opened
	// LastReproduced is the earlier version that was signed last. It is empty for a package that reproduces.
	LastReproduced string `json:"lastReproduced,omitzero"`
}

// ChangedPackages is a truncated list of changed packages. It keeps those whose releases
// were opened last.
type ChangedPackages struct {
	Packages []ChangedPackage `json:"packages"`
	Count    int              `json:"count"` // the total before truncation
}

// IsZero reports whether no package has changed.
func (c ChangedPackages) IsZero() bool { return c.Count == 0 }

package archive

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/purl"
)

// Target is what is to be rebuilt: a published package, or a build that a local file describes.
type Target struct {
	Format policy.IndexFormat
	// Name and Version identify a source or one of its packages, and Version may be the version of
	// either. Without a version, the newest version is built.
	Name, Version string
	Architecture  string // of the package, as its package URL says; may be empty
	// Machine is the architecture of the machines that build. It is empty if only the plan tells.
	Machine string
	Build   Build
	URL     purl.URL // that named it, for [Catalog.Resolve]; may be zero

	BuildInfo []byte // for apt, in place of a name: the content of a .buildinfo
	Directory string // for pacman, in place of a name: a PKGBUILD and the packages built from it

	// Unattended says that no person has chosen this package. If its build would probably fail, the
	// plan is then refused with [ErrUnbuildable]. Otherwise that is only a warning.
	Unattended bool
}

// ParsePackageURL reads the name of a distribution's package, such as
// pkg:deb/debian/hello@2.10-5?arch=amd64. It sets Format, Name, Version, Architecture and URL.
// Its errors are usage errors.
func ParsePackageURL(s string) (Target, error) {
	u, err := purl.Parse(s)
	if err != nil {
		return Target{}, failure.Usagef("%s: %w", s, err)
	}
	return Target{Format: u.Format(), Name: u.Name, Version: u.Version, Architecture: u.Arch, URL: u}, nil
}

// Fit is how well a package URL fits an archive, see [purl.URL.Check].
type Fit struct {
	doubt string
	err   error
}

// FitOf compares a package URL with an archive.
func FitOf(u purl.URL, a purl.Archive) Fit {
	doubt, err := u.Check(a)
	return Fit{doubt, err}
}

// Compare sorts the better fit first.
func (f Fit) Compare(other Fit) int {
	return cmp.Or(TrueFirst(f.err == nil, other.err == nil), TrueFirst(f.doubt == "", other.doubt == ""))
}

// Accept takes the best of at least one fit. It warns of a doubt, and returns a contradiction as
// a usage error.
func (c Config) Accept(u purl.URL, fits []Fit) error {
	best := slices.MinFunc(fits, Fit.Compare)
	if best.err != nil {
		return failure.Usagef("%v: %w", u, best.err)
	}
	if best.doubt != "" {
		c.Warnf("package URL: %s", best.doubt)
	}
	return nil
}

// TrueFirst sorts what is true before what is not.
func TrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}

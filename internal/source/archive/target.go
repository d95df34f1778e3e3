package archive

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/purl"
)

// Target specifies what to rebuild: a published package, or a build that a local file
// describes.
type Target struct {
	Format policy.IndexFormat
	// Name and Version identify a source or one of its binary packages. Version may be the
	// version of either. If it is empty, the version that the package manager prefers is
	// built.
	Name, Version string
	Architecture  string // of the package, from its package URL; may be empty
	// Machine is the architecture of the build machines. It is empty if it is not known
	// before planning.
	Machine string
	Build   Build
	URL     purl.URL // the package URL, for [Catalog.Resolve]; may be zero

	BuildInfo []byte // for apt, in place of a name: the content of a .buildinfo
	Directory string // for pacman, in place of a name: a PKGBUILD and the packages built from it

	// Unattended is true if the package was selected automatically rather than by a user.
	// If a PKGBUILD seems to need the network, planning then fails with [ErrUnbuildable]
	// instead of only warning.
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

// Fit is the result of comparing a package URL's vendor, distribution and repository with
// an archive; see [purl.URL.Check].
type Fit struct {
	// doubt is a warning about parts of the URL that could not be confirmed, or "".
	doubt string
	// err is not nil if the URL contradicts the archive.
	err error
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

// Accept checks u against the best of fits, which must not be empty. It returns a usage
// error if u contradicts that archive, and prints a warning if the match is doubtful.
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

// TrueFirst is a comparison function that sorts true before false.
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

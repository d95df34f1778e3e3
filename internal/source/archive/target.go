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
	// Name is that of a source or of one of its packages, and Version that of either. Without a
	// version the newest one is built.
	Name, Version string
	Architecture  string // of the package, as its package URL says; may be empty
	// Machine is the architecture of the machines that build. It is empty if only the plan tells.
	Machine string
	Build   Build
	URL     purl.URL // that named it, for [Catalog.Resolve]; may be zero

	BuildInfo *BuildInfo // for apt, in place of a name
	Directory string     // for pacman, in place of a name: a PKGBUILD and the packages built from it
}

// IsTarget reports whether an argument is one for [ParseTarget]: a package URL, a .buildinfo, or
// a directory with a PKGBUILD.
func IsTarget(arg string) bool {
	_, local := localFormat(arg)
	return local || purl.Is(arg)
}

func localFormat(path string) (policy.IndexFormat, bool) {
	at := slices.IndexFunc(formats, func(f format) bool { return f.isLocal(path) })
	if at < 0 {
		return "", false
	}
	return formats[at].name, true
}

// ParseTarget reads an argument for which [IsTarget] is true. machine and b are what the user has
// asked for besides, and may be zero. It is a usage error if they contradict the argument.
func ParseTarget(arg, machine string, b Build) (Target, error) {
	var t Target
	var err error
	if purl.Is(arg) {
		t, err = ParsePackageURL(arg)
	} else if name, ok := localFormat(arg); ok {
		t.Format = name
	} else {
		err = failure.Usagef("%s is not a package URL, a .buildinfo or a directory with a PKGBUILD", arg)
	}
	if err != nil {
		return Target{}, err
	}
	f, err := formatNamed(t.Format)
	if err != nil {
		return Target{}, err
	}
	t.Machine, t.Build = machine, b
	err = f.complete(&t, arg)
	return t, err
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

// fit is the result of [purl.URL.Check].
type fit struct {
	doubt string
	err   error
}

func fitOf(u purl.URL, a purl.Archive) fit {
	doubt, err := u.Check(a)
	return fit{doubt, err}
}

// compare sorts the better fit first.
func (f fit) compare(other fit) int {
	return cmp.Or(first(f.err == nil, other.err == nil), first(f.doubt == "", other.doubt == ""))
}

// accept takes the best of at least one fit. It warns of a doubt, and returns a contradiction as
// a usage error.
func (c Config) accept(u purl.URL, fits []fit) error {
	best := slices.MinFunc(fits, fit.compare)
	if best.err != nil {
		return failure.Usagef("%v: %w", u, best.err)
	}
	if best.doubt != "" {
		c.warn("package URL: %s", best.doubt)
	}
	return nil
}

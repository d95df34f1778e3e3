package archive

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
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

	BuildInfo *BuildInfo // for apt, in place of a name
	Directory string     // for pacman, in place of a name: a PKGBUILD and the packages built from it
}

// IsTarget reports whether an argument is one for [ParseTarget]: a package URL, a .buildinfo, or
// a directory with a PKGBUILD.
func IsTarget(arg string) bool {
	_, local := localFormat(arg)
	return local || isPackageURL(arg)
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
	if isPackageURL(arg) {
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

// isPackageURL reports whether an argument is meant as a package URL.
func isPackageURL(arg string) bool { return strings.HasPrefix(arg, "pkg:") }

// ParsePackageURL reads the name of a distribution's package, such as
// pkg:deb/debian/hello@2.10-5?arch=amd64 (https://github.com/package-url). It sets Format, Name,
// Version and Architecture. Its errors are usage errors.
func ParsePackageURL(s string) (Target, error) {
	urlType, t, err := splitPackageURL(s)
	if err != nil {
		return Target{}, failure.Usagef("%s: %w; expected a package URL such as pkg:deb/debian/hello@2.10-5", s, err)
	}
	var known []string
	for _, f := range formats {
		if f.urlType == urlType {
			t.Format = f.name
			return t, nil
		}
		known = append(known, f.urlType)
	}
	return Target{}, failure.Usagef("%s: packages of type %q cannot be rebuilt; supported types: %s", s, urlType, strings.Join(known, ", "))
}

func splitPackageURL(s string) (urlType string, t Target, err error) {
	path, query, _ := strings.Cut(strings.TrimPrefix(s, "pkg:"), "?")
	path, version, _ := strings.Cut(strings.TrimLeft(path, "/"), "@")
	parts := strings.Split(path, "/")
	if len(parts) != 3 { // type, distribution, name
		return "", t, fmt.Errorf("it has %d parts before the version, not 3", len(parts))
	}
	if t.Name, err = url.PathUnescape(parts[2]); err != nil {
		return "", t, err
	}
	if t.Name == "" {
		return "", t, errors.New("it has no name")
	}
	if t.Version, err = url.PathUnescape(version); err != nil {
		return "", t, err
	}
	qualifiers, err := url.ParseQuery(strings.ReplaceAll(query, "+", "%2B"))
	if err != nil {
		return "", t, err
	}
	t.Architecture = qualifiers.Get("arch")
	if delete(qualifiers, "arch"); len(qualifiers) > 0 {
		return "", t, errors.New("only the qualifier arch is supported, since the policy names the suite's archives")
	}
	return parts[0], t, nil
}

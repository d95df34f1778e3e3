package glibc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// Bookworm is the version of glibc in Debian 12.
const Bookworm = "2.36"

// baselineGCC is the newest symbol version of libgcc_s that all releases in [distributions]
// provide.
const baselineGCC = "7.0.0"

// maxNamed limits the number of libraries that [Needs.Sentence] names.
const maxNamed = 6

// A distroRelease is a release of a distribution, with its version of glibc.
type distroRelease struct{ name, glibc string }

// A distribution lists its releases with long-term support, oldest first.
type distribution struct {
	releases []distroRelease
	// common is the version of glibc in the oldest release that many customers still run.
	common   string
	usesDebs bool
}

var distributions = []distribution{
	{
		releases: []distroRelease{{"Debian 10", "2.28"}, {"Debian 11", "2.31"}, {"Debian 12", Bookworm}, {"Debian 13", "2.41"}},
		common:   Bookworm, usesDebs: true,
	},
	{
		releases: []distroRelease{{"Ubuntu 18.04", "2.27"}, {"Ubuntu 20.04", "2.31"}, {"Ubuntu 22.04", "2.35"}, {"Ubuntu 24.04", "2.39"}, {"Ubuntu 26.04", "2.43"}},
		common:   "2.35", usesDebs: true,
	},
	{
		releases: []distroRelease{{"RHEL 8", "2.28"}, {"RHEL 9", "2.34"}, {"RHEL 10", "2.39"}},
		common:   "2.34",
	},
}

// versionOn returns the version of glibc that the programs need on d. Where debs are used,
// their declared dependency counts if it is higher.
func (n Needs) versionOn(d distribution) string {
	if d.usesDebs {
		return cmp.Or(n.Depends, n.Glibc)
	}
	return n.Glibc
}

// ExcludesCommonSystems reports whether the glibc of Debian 12, Ubuntu 22.04 or RHEL 9 is too old.
func (n Needs) ExcludesCommonSystems() bool {
	return slices.ContainsFunc(distributions, func(d distribution) bool { return newer(n.versionOn(d), d.common) })
}

// NewerThan reports whether a program or a deb needs a newer glibc than version.
func (n Needs) NewerThan(version string) bool { return newer(cmp.Or(n.Depends, n.Glibc), version) }

// Sentence describes which systems can run the release called name. It returns "" for
// static programs.
func (n Needs) Sentence(name string) string {
	const musl = "musl's shared library, which Debian, Ubuntu and RHEL do not install by default"
	switch {
	case n.Glibc == "" && n.Musl:
		return name + " needs " + musl
	case n.Glibc == "":
		return ""
	}
	text := name + " needs glibc " + n.Glibc
	if n.Depends != "" {
		text += " (its deb asks for " + n.Depends + ")"
	}
	text += ", so it " + n.systems()
	if n.Musl {
		text += "; another of its programs needs " + musl
	}
	return text
}

// systems returns the part of [Needs.Sentence] that names the systems, such as "runs on
// Debian 12, Ubuntu 22.04, RHEL 9 and later".
func (n Needs) systems() string {
	var oldest, tooOld []string
	for _, d := range distributions {
		i := slices.IndexFunc(d.releases, func(r distroRelease) bool { return !newer(n.versionOn(d), r.glibc) })
		if i >= 0 {
			oldest = append(oldest, d.releases[i].name)
		} else {
			tooOld = append(tooOld, d.releases[len(d.releases)-1].name)
		}
	}
	if oldest == nil {
		return "does not run on " + strings.Join(tooOld, ", ") + " or earlier"
	}
	text := "runs on " + strings.Join(oldest, ", ") + " and later"
	if n.Libraries != nil {
		text += " only if they have " + listLibraries(n.Libraries) + " in the versions that it was built for"
	}
	if tooOld != nil {
		text += ", and not on " + words.Or(tooOld)
	}
	return text
}

func listLibraries(names []string) string {
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return words.And(names)
}

// Package glibc finds the version of glibc and the other shared libraries that the programs of a release
// need, and names the oldest releases of Debian, Ubuntu and RHEL that have this glibc.
package glibc

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
)

// maxLibraries limits the shared libraries that a release needs or contains.
const maxLibraries = 1 << 14

// Needs describes the system libraries that the programs of a release require. It is the zero value for static programs.
type Needs struct {
	// Glibc is the oldest version that can run all programs, such as 2.34. It is empty if
	// none uses glibc.
	Glibc string
	// Depends is the highest version of glibc that a deb declares as a dependency. It is
	// set only if Glibc is set, and that version is newer than Glibc.
	Depends string
	// Musl is set if a program is linked dynamically with musl.
	Musl bool
	// Libraries are the shared libraries, sorted, that the release does not contain but
	// that its glibc programs need. A feature of glibc without a version number appears as
	// "LIBRARY with FEATURE".
	Libraries []string
}

var (
	// glibcLibrary matches the libraries that are part of glibc.
	glibcLibrary = regexp.MustCompile(`\A(lib(c|m|mvec|pthread|dl|rt|util|resolv|anl)\.so\.\d|ld(-linux.*|64)?\.so\.\d)\z`)
	// glibcSymbolVersion matches a symbol version that is named after a release of glibc.
	glibcSymbolVersion = regexp.MustCompile(`\AGLIBC_(\d{1,3}(?:\.\d{1,3}){1,2})\z`)
)

// newer reports whether version a is newer than b. An empty version is the oldest.
func newer(a, b string) bool { return a != "" && (b == "" || packaging.CompareVersions(a, b) > 0) }

// collector adds up the needs of several files.
type collector struct {
	glibc, depends string
	musl           bool
	// libraries has the shared libraries that are needed, and provided has those that the release contains.
	libraries, provided map[string]bool
}

func newCollector() *collector {
	return &collector{libraries: map[string]bool{}, provided: map[string]bool{}}
}

// add records the libraries that a file provides and requires. It ignores the requirements
// of a file that uses no glibc symbol version, such as a program for Android or OpenBSD.
func (c *collector) add(l linkage) error {
	if l.soname != "" {
		c.provided[l.soname] = true
	}
	c.musl = c.musl || l.musl
	if slices.ContainsFunc(l.requires, func(r requirement) bool { return glibcSymbolVersion.MatchString(r.version) }) {
		for _, r := range l.requires {
			c.require(r)
		}
	}
	if len(c.libraries)+len(c.provided) > maxLibraries {
		return fmt.Errorf("the release has more than %d shared libraries", maxLibraries)
	}
	return nil
}

// require records that a program needs a library, in a symbol version if r has one.
func (c *collector) require(r requirement) {
	glibcVersion := glibcSymbolVersion.FindStringSubmatch(r.version)
	switch {
	case r.library == "libgcc_s.so.1" && !newer(strings.TrimPrefix(r.version, "GCC_"), baselineGCC):
		// All listed distributions provide these versions, and Rust programs routinely need
		// them.
	case r.library == "libgcc_s.so.1" && glibcVersion != nil:
		// On some architectures, the oldest symbols of libgcc_s have versions that are
		// named after glibc.
	case !glibcLibrary.MatchString(r.library):
		c.libraries[r.library] = true
	case glibcVersion != nil:
		c.requireGlibc(glibcVersion[1])
	// glibc 2.36 introduced this feature, packed relative relocations.
	case r.version == "GLIBC_ABI_DT_RELR":
		c.requireGlibc("2.36")
	case r.version != "":
		// Distributions backport features such as GLIBC_ABI_GNU2_TLS to old releases, so
		// they imply no version number.
		c.libraries[r.library+" with "+r.version] = true
	}
}

func (c *collector) requireGlibc(version string) {
	if newer(version, c.glibc) {
		c.glibc = version
	}
}

func (c *collector) needs() Needs {
	n := Needs{Glibc: c.glibc, Musl: c.musl}
	if c.glibc != "" && newer(c.depends, c.glibc) {
		n.Depends = c.depends
	}
	for _, library := range slices.Sorted(maps.Keys(c.libraries)) {
		if !c.provided[library] {
			n.Libraries = append(n.Libraries, library)
		}
	}
	return n
}

package gomodules

import (
	"cmp"
	"fmt"
	"go/version"
	"regexp"
	"strings"
)

const (
	// defaultToolchain is the toolchain that a publisher pins in a release request if the
	// source names none, unless the go line requires a later one. It may be raised at any
	// time, since rebuilders accept later toolchains.
	defaultToolchain = "go1.27.5"
	// oldestDefault is the oldest toolchain that a publisher may pin for such a source, so
	// that it cannot choose a release with old vulnerabilities. Raising it would reject the
	// requests of older publishers.
	oldestDefault = "go1.27.5"
	// oldestMaintained is the oldest series of Go that still gets security fixes. Go fixes
	// only its two newest series, so this is the series before that of defaultToolchain.
	oldestMaintained = "go1.26"
	// oldestToolchain is the first release that was published as a module and produces the
	// same bytes on every system.
	oldestToolchain = "go1.21.0"
)

var releasePattern = regexp.MustCompile(`^go1\.[1-9][0-9]{0,3}(\.(0|[1-9][0-9]{0,3})|rc[1-9][0-9]?)$`)

// checkRelease returns an error unless name has the form of a Go release or release
// candidate, such as go1.22.3 or go1.23rc1, and is not older than oldestToolchain.
func checkRelease(name string) error {
	if !releasePattern.MatchString(name) || version.Compare(name, oldestToolchain) < 0 {
		return fmt.Errorf("toolchain %q is not a release of Go %s or later, such as %s", name, oldestToolchain, defaultToolchain)
	}
	return nil
}

// minToolchain returns the version in the go line as the name of a toolchain, such as
// go1.22.0 for "go 1.22". It is empty if there is no go line.
func (w *workspace) minToolchain() string {
	if w.goLine == nil {
		return ""
	}
	oldest := "go" + w.goLine.Version
	if oldest == version.Lang(oldest) {
		oldest += ".0"
	}
	return oldest
}

// setToolchain records the oldest toolchain that w allows, and the toolchain that the
// source names: o.Toolchain, or else the toolchain line of w.
func (m *Module) setToolchain(w *workspace, o Options) error {
	m.minToolchain = w.minToolchain()
	switch {
	case o.Toolchain != "" && version.Compare(o.Toolchain, m.minToolchain) < 0:
		return fmt.Errorf("go.toolchain is %s, but the module requires go %s", o.Toolchain, w.goLine.Version)
	case o.Toolchain != "":
		m.namedToolchain = o.Toolchain
	// The source names no toolchain.
	case w.toolchain == nil || w.toolchain.Name == "default":
	// The toolchain line is newer than the go line.
	case version.IsValid(w.toolchain.Name) && !atLeast(w.goLine, w.toolchain.Name):
		m.namedToolchain = w.toolchain.Name
		if m.namedToolchain == version.Lang(m.namedToolchain) { // a series, such as go1.24
			m.namedToolchain += ".0"
		}
	default: // The toolchain line is invalid, or is not newer than the go line, so pin the go line's version.
		m.namedToolchain = m.minToolchain
	}
	return checkRelease(m.Toolchain())
}

// Toolchain returns the release of Go that a new request pins, such as go1.27.5. That is
// the toolchain that the source names, or else the later of defaultToolchain and the version
// in the go line. A toolchain line that is not newer than the go line counts as naming the go
// line's version.
func (m *Module) Toolchain() string {
	return cmp.Or(m.namedToolchain, later(m.minToolchain, defaultToolchain))
}

// CheckToolchain lets a rebuilder check the toolchain that a request pins. pinned must be
// [Module.Toolchain]. If the source names no toolchain, it may also be any stable release
// that is at least oldestDefault and satisfies the go line, because the publisher's version
// of reprosign may have another default.
func (m *Module) CheckToolchain(pinned string) error {
	if err := checkRelease(pinned); err != nil {
		return err
	}
	oldest := later(m.minToolchain, oldestDefault)
	switch {
	case pinned == m.Toolchain():
	case m.namedToolchain != "":
		return fmt.Errorf("the request pins toolchain %s, but the source names %s", pinned, m.namedToolchain)
	case version.Compare(pinned, oldest) < 0 || strings.Contains(pinned, "rc"):
		return fmt.Errorf("the request pins toolchain %s, expected %s or a later stable release", pinned, oldest)
	}
	return nil
}

// ToolchainWarning returns a warning if the series of toolchain is no longer maintained, or
// if toolchain is a .0 release or release candidate older than defaultToolchain. Otherwise
// it returns "". The go command treats a toolchain line as a minimum, so maintainers do not
// notice an old line, but releases are built with exactly that version.
func ToolchainWarning(toolchain string) string {
	const advice = "name a current Go release in the toolchain line of go.mod, or as go.toolchain in .reprosign.yaml, which takes precedence"
	switch series := version.Lang(toolchain); {
	case toolchain == "":
	case version.Compare(series, oldestMaintained) < 0:
		return fmt.Sprintf("the release is built with exactly %s, and %s gets no more security fixes; %s", toolchain, series, advice)
	case version.Compare(toolchain, series+".0") <= 0 && version.Compare(toolchain, defaultToolchain) < 0:
		return fmt.Sprintf("the release is built with exactly %s, which lacks all later fixes of %s; %s", toolchain, series, advice)
	}
	return ""
}

func later(a, b string) string {
	if version.Compare(a, b) > 0 {
		return a
	}
	return b
}

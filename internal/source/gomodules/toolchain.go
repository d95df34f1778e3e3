package gomodules

import (
	"cmp"
	"fmt"
	"go/version"
	"regexp"
	"strings"
)

const (
	// defaultToolchain is the toolchain that a publisher pins for a source that names none.
	// It may be raised at any time, since rebuilders accept later toolchains.
	defaultToolchain = "go1.27.5"
	// oldestDefault is the oldest toolchain that a publisher may pin for such a source, so
	// that it cannot choose a release with old vulnerabilities. Raising it would reject the
	// requests of older publishers.
	oldestDefault = "go1.27.5"
	// oldestMaintained is the series before defaultToolchain's series. Go fixes only its two newest series.
	oldestMaintained = "go1.26"
	// oldestToolchain is the first release that was published as a module and produces the
	// same bytes on every system.
	oldestToolchain = "go1.21.0"
)

var releasePattern = regexp.MustCompile(`^go1\.[1-9][0-9]{0,3}(\.(0|[1-9][0-9]{0,3})|rc[1-9][0-9]?)$`)

// checkRelease refuses a name under which no toolchain can be downloaded.
func checkRelease(name string) error {
	if !releasePattern.MatchString(name) || version.Compare(name, oldestToolchain) < 0 {
		return fmt.Errorf("toolchain %q is not a release of Go %s or later, such as %s", name, oldestToolchain, defaultToolchain)
	}
	return nil
}

// minToolchain returns the oldest toolchain that satisfies the go line. Without that line it is empty.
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

func (m *Module) setToolchain(w *workspace, o Options) error {
	m.minToolchain = w.minToolchain()
	switch {
	case o.Toolchain != "" && version.Compare(o.Toolchain, m.minToolchain) < 0:
		return fmt.Errorf("go.toolchain is %s, but the module requires go %s", o.Toolchain, w.goLine.Version)
	case o.Toolchain != "":
		m.namedToolchain = o.Toolchain
	case w.toolchain == nil || w.toolchain.Name == "default":
	case version.IsValid(w.toolchain.Name) && !atLeast(w.goLine, w.toolchain.Name):
		m.namedToolchain = w.toolchain.Name
		if o.SeriesAsToolchain && m.namedToolchain == version.Lang(m.namedToolchain) {
			m.namedToolchain += ".0"
		}
	default: // go too ignores a toolchain that is older than the go line
		m.namedToolchain = m.minToolchain
	}
	return checkRelease(m.Toolchain())
}

// Toolchain returns the release of Go that a new request pins, such as go1.27.5. That is
// the toolchain that the source names, or else the later of defaultToolchain and the
// version in the go line.
func (m *Module) Toolchain() string {
	return cmp.Or(m.namedToolchain, later(m.minToolchain, defaultToolchain))
}

// CheckToolchain returns an error unless pinned is a toolchain that [Module.Toolchain]
// could return in this or a later version of reprosign.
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

// ToolchainWarning returns a warning if toolchain is outdated, and "" otherwise. The go
// command treats a toolchain line as a minimum, so maintainers do not notice an old line,
// but releases are built with exactly that version.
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

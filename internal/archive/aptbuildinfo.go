package archive

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
)

// MaxBuildInfo is the size limit of a .buildinfo file in bytes.
const MaxBuildInfo = 8 << 20

// BuildInfo is what a .buildinfo file says of a build (deb-buildinfo(5)).
type BuildInfo struct {
	Source, Version string // of the source package
	Architecture    string // of the machine that built it
	Packages        Packages
	Files           []attest.Source // that were built, without URLs

	date      time.Time
	path      string // of the unpacked source; empty if it is not recorded
	entry     string // what a binary-only rebuild has put before the changelog
	options   string // of DEB_BUILD_OPTIONS
	installed []relation
}

// ReadBuildInfo reads a .buildinfo file. It does not verify a signature on it.
func ReadBuildInfo(data []byte) (*BuildInfo, error) {
	if len(data) > MaxBuildInfo {
		return nil, fmt.Errorf("the .buildinfo is too large: %d bytes, at most %d allowed", len(data), MaxBuildInfo)
	}
	p, err := deb822.Only(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("not a .buildinfo: %w", err)
	}
	for _, name := range []string{"Source", "Version", "Architecture", "Build-Architecture", "Build-Date", "Installed-Build-Depends"} {
		if p.Get(name) == "" {
			return nil, fmt.Errorf("invalid .buildinfo: it has no field %s", name)
		}
	}
	b := &BuildInfo{Version: p.Get("Version"), Architecture: p.Get("Build-Architecture"), path: strings.TrimSuffix(p.Get("Build-Path"), "/")}
	b.options = recordedOptions(p.Get("Environment"))
	name, version, versioned := strings.Cut(p.Get("Source"), " (")
	if b.Source = name; versioned {
		b.Version = strings.TrimSuffix(version, ")")
	}
	if b.Packages, err = builtFor(strings.Fields(p.Get("Architecture"))); err != nil {
		return nil, err
	}
	if b.date, err = time.Parse(time.RFC1123Z, p.Get("Build-Date")); err != nil {
		return nil, fmt.Errorf("field Build-Date: %w", err)
	}
	if b.entry, err = encodeEntry(unfold(p.Get("Binary-Only-Changes"))); err != nil {
		return nil, err
	}
	all, err := packaging.ReadChecksums(p.Get("Checksums-Sha256"))
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if path.Ext(f.Name) != ".dsc" {
			b.Files = append(b.Files, f)
		}
	}
	relations, err := parseRelations(p.Get("Installed-Build-Depends"), b.Architecture)
	if err != nil {
		return nil, fmt.Errorf("field Installed-Build-Depends: %w", err)
	}
	for _, some := range relations {
		if len(some) > 1 || some[0].operator != "=" {
			return nil, fmt.Errorf("field Installed-Build-Depends: %s has no exact version", some)
		}
		b.installed = append(b.installed, some[0])
	}
	return b, nil
}

// recordedOptions returns the words of DEB_BUILD_OPTIONS that say what a build left out. Others,
// such as parallel, describe the machine that built.
func recordedOptions(environment string) string {
	for line := range strings.Lines(environment) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "DEB_BUILD_OPTIONS="); ok {
			words := strings.Fields(strings.Trim(value, `"`))
			return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w != "nocheck" && w != "nodoc" && w != "noautodbgsym" }), " ")
		}
	}
	return ""
}

// builtFor tells by the architectures of the built packages which ones were built.
func builtFor(architectures []string) (Packages, error) {
	dependent, independent := false, false
	for _, a := range architectures {
		switch a {
		case "source":
		case packaging.Independent:
			independent = true
		default:
			dependent = true
		}
	}
	switch {
	case dependent && independent:
		return Together, nil
	case dependent:
		return Dependent, nil
	case independent:
		return Independent, nil
	default:
		return "", errors.New("this .buildinfo describes a source-only build: give the .buildinfo of a binary build, or the .dsc")
	}
}

// unfold returns the text of a field with several lines, in which a dot stands for an empty one.
func unfold(field string) string {
	var text strings.Builder
	for line := range strings.Lines(field) {
		line = strings.TrimPrefix(strings.TrimRight(line, "\n"), " ")
		if line == "." {
			line = ""
		}
		text.WriteString(line + "\n")
	}
	return strings.TrimSpace(text.String())
}

// ownPath returns the path of the unpacked source if agents must be told.
func (b *BuildInfo) ownPath() string {
	_, upstream, _ := packaging.SplitVersion(b.Version)
	if b.path == "/build/reproducible-path/"+b.Source+"-"+upstream {
		return ""
	}
	return b.path
}

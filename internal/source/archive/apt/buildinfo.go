package apt

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// MaxBuildInfo is the size limit of a .buildinfo file in bytes.
const MaxBuildInfo = 8 << 20

// BuildInfo is the description of a build in a .buildinfo file (deb-buildinfo(5)).
//
// The build may be a binary-only rebuild (binNMU), in which Debian builds an unchanged
// source again, with a new changelog entry and a version suffix such as +b1.
type BuildInfo struct {
	Source, Version string // of the source package
	Architecture    string // of the machine that built it
	Packages        archive.Packages
	Files           []attest.Source // the built files except the .dsc, without URLs

	built    string // the version, with the suffix of a binary-only rebuild
	date     time.Time
	path     string // of the unpacked source; empty if it is not recorded
	entry    string // changelog entry of a binary-only rebuild, encoded by encodeEntry
	options  string // of DEB_BUILD_OPTIONS
	profiles string // of DEB_BUILD_PROFILES
	locale   string // empty if it is C.UTF-8 or similar, unset or invalid
	// installed lists the packages that were installed during the build, with exact
	// versions.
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
	b.built = b.Version
	if err := b.readVariables(p.Get("Environment")); err != nil {
		return nil, err
	}
	if host := p.Get("Host-Architecture"); host != "" && host != b.Architecture {
		return nil, fmt.Errorf("this .buildinfo describes a cross build for %.20q, which cannot be repeated", host)
	}
	// If the source has another version than the build, the field Source gives it in
	// parentheses, as in "hello (1.0-1)" for the build 1.0-1+b1.
	name, version, versioned := strings.Cut(p.Get("Source"), " (")
	b.Source = name
	if versioned {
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
	if b.Files == nil {
		return nil, errors.New("invalid .buildinfo: it lists no packages that were built")
	}
	relations, err := parseRelations(p.Get("Installed-Build-Depends"), b.Architecture)
	if err != nil {
		return nil, fmt.Errorf("field Installed-Build-Depends: %w", err)
	}
	if len(relations) > buildenv.MaxPackages {
		return nil, fmt.Errorf("field Installed-Build-Depends has %d packages, at most %d allowed", len(relations), buildenv.MaxPackages)
	}
	for _, choices := range relations {
		if len(choices) > 1 || choices[0].operator != "=" {
			return nil, fmt.Errorf("field Installed-Build-Depends: %s has no exact version", choices)
		}
		b.installed = append(b.installed, choices[0])
	}
	return b, nil
}

var (
	profileName = regexp.MustCompile(`^[a-z0-9][a-z0-9.+-]*$`)
	localeName  = regexp.MustCompile(`^[A-Za-z_]{1,16}(\.[A-Za-z0-9-]{1,16})?(@[a-z]{1,16})?$`)
	// buildOptions are the words of DEB_BUILD_OPTIONS that change what is built. Others, such as
	// parallel, describe the machine.
	buildOptions = []string{"noautodbgsym", "nocheck", "noddebs", "nodoc", "noopt", "nostrip"}
)

// readVariables sets the locale, build options and build profiles from the field
// Environment. It ignores other variables.
func (b *BuildInfo) readVariables(environment string) error {
	locales := map[string]string{}
	for line := range strings.Lines(environment) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		words := strings.Fields(strings.Trim(value, `"`))
		switch name {
		case "LANG", "LC_ALL":
			locales[name] = strings.Join(words, " ")
		case "DEB_BUILD_OPTIONS":
			b.options = strings.Join(slices.DeleteFunc(words, func(w string) bool { return !slices.Contains(buildOptions, w) }), " ")
		case "DEB_BUILD_PROFILES":
			if at := slices.IndexFunc(words, func(w string) bool { return !profileName.MatchString(w) }); at >= 0 {
				return fmt.Errorf("field Environment: %.80q is not a build profile", words[at])
			}
			b.profiles = strings.Join(words, " ")
		}
	}
	// LC_ALL overrides LANG. An invalid locale, or one such as C.UTF-8, is not recorded.
	if locale := cmp.Or(locales["LC_ALL"], locales["LANG"]); localeName.MatchString(locale) && !strings.HasPrefix(locale, "C.") {
		b.locale = locale
	}
	return nil
}

var (
	rebuildNumber = regexp.MustCompile(`^\+b[0-9]+$`)
	// rebuildEntryRest matches the part after the name and version of a changelog entry
	// that sbuild wrote, as encoded by [encodeEntry].
	rebuildEntryRest = regexp.MustCompile(`^[\w./-]+; urgency=[a-z]+, binary-only=yes(\\n(  ([^\\]|\\\\)*)?)*\\n -- [\pL\d ()/.,_-]+ <[\w.+@-]+>  [\w ,:+-]+$`)
)

// checkRebuild returns an error unless b describes an ordinary build, or a binary-only
// rebuild of its own source version with a changelog entry in the form that Debian's
// builders write. The entry is free text that reaches the build, and debian/rules may pass
// its fields to the shell.
func (b *BuildInfo) checkRebuild() error {
	if b.built == b.Version && b.entry == "" {
		return nil
	}
	if number, ok := strings.CutPrefix(b.built, b.Version); !ok || !rebuildNumber.MatchString(number) {
		return fmt.Errorf("version %.80q is not a binary-only rebuild of %.80q", b.built, b.Version)
	}
	if rest, ok := strings.CutPrefix(b.entry, b.Source+" ("+b.built+") "); !ok || !rebuildEntryRest.MatchString(rest) {
		return errors.New("field Binary-Only-Changes is not the changelog entry of this rebuild")
	}
	return nil
}

// file returns the built file that has the same file name as the given package, and whether
// there is such a file.
func (b *BuildInfo) file(pkg *binary) (attest.Source, bool) {
	at := slices.IndexFunc(b.Files, func(f attest.Source) bool { return f.Name == path.Base(pkg.path) })
	if at < 0 {
		return attest.Source{}, false
	}
	return b.Files[at], true
}

// covers reports whether p, a package of the same source, has the version and the kind that
// were built.
func (b *BuildInfo) covers(p *binary) bool {
	return p.build() == b.built && includes(b.Packages, p)
}

// restrictTo limits b to the packages of the given kind. b must describe a build of that
// kind, or of both kinds together.
func (b *BuildInfo) restrictTo(kind archive.Packages) {
	if b.Packages == kind {
		return
	}
	b.Packages = kind
	b.Files = slices.DeleteFunc(b.Files, func(f attest.Source) bool {
		// The names of architecture-independent packages end in _all before the extension.
		// Delete the other files if kind is Independent, and these files otherwise.
		return strings.HasSuffix(strings.TrimSuffix(f.Name, path.Ext(f.Name)), "_"+packaging.Independent) != (kind == archive.Independent)
	})
}

// builtFor returns the kind of packages that were built, given the words of the field
// Architecture.
func builtFor(architectures []string) (archive.Packages, error) {
	dependent := slices.ContainsFunc(architectures, func(a string) bool { return a != "source" && a != packaging.Independent })
	independent := slices.Contains(architectures, packaging.Independent)
	switch {
	case dependent && independent:
		return archive.Together, nil
	case dependent:
		return archive.Dependent, nil
	case independent:
		return archive.Independent, nil
	default:
		return "", errors.New("this .buildinfo describes a source-only build: pass the .buildinfo of a binary build, or the .dsc")
	}
}

// unfold returns the text of a multiline field, in which a single dot stands for an empty
// line.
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

// customBuildPath returns the recorded build path, or "" if it is the path that rebuilders
// use by default.
func (b *BuildInfo) customBuildPath() string {
	_, upstream, _ := packaging.SplitVersion(b.Version)
	if b.path == "/build/reproducible-path/"+b.Source+"-"+upstream {
		return ""
	}
	return b.path
}

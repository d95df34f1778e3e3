package packaging

import (
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
)

// BuildInfo is the content of the file .BUILDINFO, which describes the build of a pacman
// package.
type BuildInfo struct {
	Name         string
	Base         string // names the PKGBUILD, which can make several packages
	Version      string // with epoch and release, such as 1:2.3-4
	Architecture string
	// PKGBUILD is the SHA-256 of the build script of that name.
	PKGBUILD    attest.Digest
	Packager    string
	Date        time.Time // SOURCE_DATE_EPOCH
	BuildDir    string    // where the source was unpacked and built
	StartDir    string    // where the PKGBUILD was; empty in format 1
	Tool        string    // the tool that ran makepkg, such as devtools; empty in format 1
	ToolVersion string
	BuildEnv    []string // as in makepkg.conf
	Options     []string // as in makepkg.conf
	Installed   []InstalledPackage
}

// InstalledPackage is a package that was installed during a build.
type InstalledPackage struct{ Name, Version, Architecture string }

// String returns NAME-VERSION-ARCHITECTURE, the beginning of the package's file name.
func (p InstalledPackage) String() string { return p.Name + "-" + p.Version + "-" + p.Architecture }

// Limits of a .BUILDINFO file.
const (
	// MaxBuildInfo is its size limit in bytes. A list of 1,500 packages takes 60 KB.
	MaxBuildInfo     = 1 << 20
	maxBuildInfoLine = 4096 // bytes
	maxInstalled     = 4096
	maxOptions       = 64
)

const (
	nameText    = `[A-Za-z0-9][A-Za-z0-9@._+-]*`
	versionText = `(?:[0-9]+:)?[A-Za-z0-9._+~]+-[0-9]+(?:\.[0-9]+)?`
	archText    = `[a-z0-9_]+`
)

var (
	buildInfoFormat  = regexp.MustCompile(`\A[12]\z`)
	buildInfoDate    = regexp.MustCompile(`\A(?:0|[1-9][0-9]{0,11})\z`)
	pacmanName       = regexp.MustCompile(`\A` + nameText + `\z`)
	pacmanVersion    = regexp.MustCompile(`\A` + versionText + `\z`)
	pacmanArch       = regexp.MustCompile(`\A` + archText + `\z`)
	installedPackage = regexp.MustCompile(`\A(` + nameText + `)-(` + versionText + `)-(` + archText + `)\z`)
	makepkgOption    = regexp.MustCompile(`\A!?[a-z0-9_-]+\z`)
	absolutePath     = regexp.MustCompile(`\A(?:/[A-Za-z0-9@._+~-]+)+\z`)
	anyText          = regexp.MustCompile(``)
)

// ParseBuildInfo reads a .BUILDINFO file of format 1 or 2 (BUILDINFO(5)). It refuses unknown
// fields: a build that ignores them could give other bytes.
func ParseBuildInfo(text []byte) (BuildInfo, error) {
	fields, err := splitBuildInfo(text)
	if err != nil {
		return BuildInfo{}, fmt.Errorf("reading .BUILDINFO: %w", err)
	}
	b := fields.read()
	if fields.err != nil {
		return BuildInfo{}, fmt.Errorf("reading .BUILDINFO: %w", fields.err)
	}
	return b, nil
}

// buildInfoFields holds the values of a .BUILDINFO file by field name. Reading a field
// deletes it, so that any remaining fields are unknown.
type buildInfoFields struct {
	values map[string][]string
	err    error // the first error
}

func splitBuildInfo(text []byte) (*buildInfoFields, error) {
	if len(text) > MaxBuildInfo {
		return nil, fmt.Errorf("%d bytes, at most %d allowed", len(text), MaxBuildInfo)
	}
	f := &buildInfoFields{values: map[string][]string{}}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		line = strings.TrimSuffix(line, "\n")
		name, value, ok := strings.Cut(line, " = ")
		if !ok || len(line) > maxBuildInfoLine || !utf8.ValidString(line) || strings.ContainsFunc(line, unicode.IsControl) {
			return nil, fmt.Errorf("line %d is not of the form name = value", number)
		}
		f.values[name] = append(f.values[name], value)
	}
	return f, nil
}

func (f *buildInfoFields) fail(format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

func (f *buildInfoFields) read() BuildInfo {
	var b BuildInfo
	format := f.single("format", buildInfoFormat)
	b.Name, b.Base = f.single("pkgname", pacmanName), f.single("pkgbase", pacmanName)
	b.Version, b.Architecture = f.single("pkgver", pacmanVersion), f.single("pkgarch", pacmanArch)
	b.Packager, b.BuildDir = f.single("packager", anyText), f.directory("builddir")
	if format == "2" {
		b.StartDir = f.directory("startdir")
		b.Tool = f.single("buildtool", anyText)
		b.ToolVersion = f.single("buildtoolver", anyText)
	}
	if err := b.PKGBUILD.UnmarshalText([]byte(f.single("pkgbuild_sha256sum", anyText))); err != nil {
		f.fail("pkgbuild_sha256sum: %w", err)
	}
	seconds, err := strconv.ParseInt(f.single("builddate", buildInfoDate), 10, 64)
	if err != nil {
		f.fail("builddate: %w", err)
	}
	b.Date = time.Unix(seconds, 0).UTC()
	b.BuildEnv, b.Options = f.options("buildenv"), f.options("options")
	b.Installed = f.installed()
	for name := range f.values {
		f.fail("field %.40q is not in format %s", name, format)
	}
	return b
}

// single returns the value of a field that must occur exactly once and match form.
func (f *buildInfoFields) single(name string, form *regexp.Regexp) string {
	all := f.values[name]
	delete(f.values, name)
	switch {
	case len(all) != 1:
		f.fail("%s is given %d times instead of once", name, len(all))
		return ""
	case !form.MatchString(all[0]):
		f.fail("%s is %.80q, which does not match %s", name, all[0], form)
	}
	return all[0]
}

func (f *buildInfoFields) directory(name string) string {
	dir := f.single(name, absolutePath)
	if path.Clean(dir) != dir {
		f.fail("%s is %.80q, which is not a plain path", name, dir)
	}
	return dir
}

func (f *buildInfoFields) options(name string) []string {
	all := f.values[name]
	delete(f.values, name)
	if len(all) > maxOptions {
		f.fail("%d values of %s, at most %d allowed", len(all), name, maxOptions)
	}
	for _, o := range all {
		if !makepkgOption.MatchString(o) {
			f.fail("%s has the value %.80q, which does not match %s", name, o, makepkgOption)
		}
	}
	return all
}

func (f *buildInfoFields) installed() []InstalledPackage {
	all := f.values["installed"]
	delete(f.values, "installed")
	if len(all) > maxInstalled {
		f.fail("%d installed packages, at most %d allowed", len(all), maxInstalled)
		return nil
	}
	var packages []InstalledPackage
	seen := map[string]bool{}
	for _, name := range all {
		m := installedPackage.FindStringSubmatch(name)
		if m == nil {
			f.fail("installed package %.80q is not of the form name-version-release-architecture", name)
			return nil
		}
		if seen[m[1]] {
			f.fail("package %s is listed as installed twice", m[1])
		}
		seen[m[1]] = true
		packages = append(packages, InstalledPackage{Name: m[1], Version: m[2], Architecture: m[3]})
	}
	return packages
}

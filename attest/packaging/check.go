package packaging

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Contradiction is the error for a file that is not what was requested.
type Contradiction struct {
	File      string // name of the file
	What      string // what differs: "source", "version", "architecture", "file name" or "kind"
	Requested string
	Found     string
}

// Error implements error.
func (c *Contradiction) Error() string {
	return fmt.Sprintf("%s: %s %q was requested, but found %q", c.File, c.What, c.Requested, c.Found)
}

// Check returns a *[Contradiction] if the package's source, version or architecture does
// not match the request, or if fileName does not match the package. Source packages and
// architecture-independent packages match every architecture. Packages that are built from
// a Git tag may follow wider rules; see docs/spec/what-is-built.md.
//
// The zero Description stands for a file that is not a package. For such a file, Check
// fails only if fileName has a package's suffix, such as .deb.
func (d Description) Check(fileName string, request attest.Request) error {
	contradiction := func(what, requested, found string) error {
		return &Contradiction{File: fileName, What: what, Requested: requested, Found: found}
	}
	if d == (Description{}) {
		for suffix, kind := range packageSuffixes {
			if strings.HasSuffix(fileName, suffix) {
				return contradiction("kind", kind, "no "+kind+" package")
			}
		}
		return nil
	}
	// The wider rules apply to a tag that is built with version 2 of the built-in rules or
	// a later version. Other requests for a tag get the checks below.
	if pkgname.FollowsTag(request.Recipe) && (d.Kind == Deb || d.Kind == RPM || d.Kind == Pacman) {
		return d.checkBuiltFromTag(fileName, request)
	}
	normalizeName := func(s string) string { return s }
	normalizeVersion := normalizeName
	switch d.Kind {
	case Wheel, Sdist:
		normalizeName, normalizeVersion = normalizeProjectName, normalizeProjectVersion
	case RPM, SourceRPM:
		normalizeVersion = withoutEpoch // an rpm does not record the epoch of its source
	}
	if normalizeName(d.Source) != normalizeName(request.Source) {
		return contradiction("source", request.Source, d.Source)
	}
	if normalizeVersion(d.SourceVersion) != normalizeVersion(request.Version) && !d.isRPMOfTag(request) {
		return contradiction("version", request.Version, d.SourceVersion)
	}
	// A source package has an empty architecture.
	if a := Architecture(d.Architecture); d.Architecture != "" && a != Independent && a != Architecture(request.Architecture) {
		return contradiction("architecture", request.Architecture, d.Architecture)
	}
	if expected, ok := d.expectedFileName(fileName); !ok {
		return contradiction("file name", fileName, expected)
	}
	return nil
}

// isRPMOfTag reports whether d is an rpm with the version of the requested Git tag. The
// rpm's release number, the 3 in 1.2-3, comes from the tagged tree and may have any value.
// rpm allows no hyphen in a version, so the tag 1.2-rc1 becomes 1.2~rc1.
func (d Description) isRPMOfTag(request attest.Request) bool {
	release, ok := strings.CutPrefix(d.SourceVersion, strings.ReplaceAll(request.Version, "-", "~")+"-")
	return (d.Kind == RPM || d.Kind == SourceRPM) && request.Recipe.Backend == attest.GitBackend && ok && !strings.Contains(release, "-")
}

// packageSuffixes maps the file name suffixes that package managers recognize to the kind
// of package.
var packageSuffixes = map[string]string{".deb": Deb, ".udeb": Deb, ".ddeb": Deb, ".pkg.tar.zst": Pacman, ".rpm": RPM, ".whl": Wheel}

// expectedFileName returns the file name that follows from d, and reports whether fileName
// is that name or a permitted variant of it.
func (d Description) expectedFileName(fileName string) (expected string, ok bool) {
	switch d.Kind {
	case Deb:
		expected = d.Name + "_" + withoutEpoch(d.Version) + "_" + d.Architecture
		for _, suffix := range []string{".deb", ".udeb", ".ddeb"} {
			ok = ok || fileName == expected+suffix
		}
		return expected + ".deb", ok
	case Pacman:
		expected = d.Name + "-" + d.Version + "-" + d.Architecture + ".pkg.tar.zst"
	case RPM:
		expected = d.Name + "-" + d.Version + "." + d.Architecture + ".rpm"
	case SourceRPM:
		expected = d.Name + "-" + d.Version + ".src.rpm"
		ok = fileName == strings.TrimSuffix(expected, "src.rpm")+"nosrc.rpm" // a source package that omits sources which may not be distributed
	case Wheel:
		return d.matchWheelName(fileName)
	case Sdist:
		return d.matchSdistName(fileName)
	}
	return expected, ok || fileName == expected
}

// withoutEpoch returns version without its epoch, such as the "1:" in 1:2.3-1. Most file
// names omit the epoch.
func withoutEpoch(version string) string {
	if epoch, rest, ok := strings.Cut(version, ":"); ok && strings.Trim(epoch, "0123456789") == "" {
		return rest
	}
	return version
}

// checkBuiltFromTag implements [Description.Check] for a deb, rpm or pacman package that
// was built from a Git tag. Such a request names the architecture of the build machines,
// which may cross-compile, so the package's architecture is not compared with it.
func (d Description) checkBuiltFromTag(fileName string, request attest.Request) error {
	p := pkgname.Package(d)
	expectedName, hasExpectedName := d.expectedFileName(fileName)
	// Besides the distribution's naming scheme, the file name may follow the looser one of
	// tools such as nfpm, as in hello_1.2_linux_amd64.deb. That is accepted only if the
	// package has the same version as its source.
	fitsTagScheme, _ := p.FitsName(fileName)
	switch {
	case !p.IsOfSource(request.Source):
		return &Contradiction{File: fileName, What: "source", Requested: request.Source, Found: d.Source}
	// The source's version may be the requested version itself, another spelling of it, or
	// rpm's spelling with any release number.
	case d.SourceVersion != request.Version && !p.IsOfVersion(request.Version) && !d.isRPMOfTag(request):
		return &Contradiction{File: fileName, What: "version", Requested: request.Version, Found: d.SourceVersion}
	case !hasExpectedName && (!fitsTagScheme || d.Version != d.SourceVersion):
		return &Contradiction{File: fileName, What: "file name", Requested: fileName, Found: expectedName}
	}
	return nil
}

// Independent is the architecture of packages that run on every machine.
const Independent = "all"

// architectures maps the architecture names of other distributions, uname and Go to
// Debian's names.
var architectures = map[string]string{
	"x86_64": "amd64",
	"i486":   "i386", "i586": "i386", "i686": "i386", "386": "i386", "win32": "i386",
	"aarch64": "arm64",
	"armv7h":  "armhf", "armv7hl": "armhf", "armv7l": "armhf",
	"ppc64le":     "ppc64el",
	"loongarch64": "loong64",
	"mips64le":    "mips64el", "mipsle": "mipsel",
	"any": Independent, "noarch": Independent,
}

// Architecture returns Debian's name of an architecture, such as amd64 for x86_64. Use it
// to compare names from different distributions. An unknown name is returned unchanged.
func Architecture(name string) string {
	if known, ok := architectures[name]; ok {
		return known
	}
	return name
}

// Covers reports whether entry, an item of a list such as the Architecture field of a .dsc,
// matches architecture. An entry can be a wildcard such as any, linux-any or any-arm
// (Debian policy §11.1). A wildcard is compared only by operating system and CPU, and never
// matches [Independent]. architecture must be a name that [Architecture] returns.
func Covers(entry, architecture string) bool {
	if entry == architecture {
		return true
	}
	// An entry is a wildcard if one of its hyphen-separated parts is "any".
	if architecture == Independent || !strings.Contains("-"+entry+"-", "-any-") {
		return false
	}
	wantOS, wantCPU := systemAndCPU(entry)
	if entry == "any" {
		wantOS = "any"
	}
	os, cpu := systemAndCPU(architecture)
	return (wantOS == "any" || wantOS == os) && (wantCPU == "any" || wantCPU == cpu)
}

// systemAndCPU splits a Debian architecture name into its operating system and CPU. The
// system defaults to linux. Names that include an ABI, such as armhf and x32, are mapped to
// their CPU.
func systemAndCPU(name string) (system, cpu string) {
	system, cpu = "linux", name
	if i := strings.LastIndexByte(name, '-'); i >= 0 {
		system, cpu = name[:i], name[i+1:]
		system = system[strings.LastIndexByte(system, '-')+1:] // drop the C library, as in musl-linux
	}
	switch cpu {
	case "armhf", "armel":
		cpu = "arm"
	case "x32":
		cpu = "amd64"
	}
	return system, cpu
}

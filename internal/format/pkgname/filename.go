package pkgname

import (
	"regexp"
	"slices"
	"strings"
)

// architectures groups the names that Go, goreleaser and distributions use for the same machines.
var architectures = [][]string{
	{"all", "any", "noarch"},
	{"amd64", "amd64v1", "amd64v2", "amd64v3", "amd64v4", "x86_64", "x86-64", "x64", "64bit", "64-bit"},
	{"386", "i386", "i686", "x86", "32bit", "32-bit"},
	{"arm64", "aarch64", "armv8"},
	{"arm", "arm5", "armv5", "armel", "armv5tel"},
	{"arm", "arm6", "armv6", "armhf", "armv6h", "armv6hl"},
	{"arm", "arm7", "armv7", "armhf", "armv7h", "armv7hl"},
	{"loong64", "loongarch64"},
	{"mipsle", "mipsel"},
	{"mips64le", "mips64el"},
	{"ppc64le", "ppc64el"},
}

// FitsName reports whether file has the form NAME[_[v]VERSION][_linux]_ARCHITECTURE.KIND
// with p's values, and if so, whether it includes the version. Each _ may also be a hyphen
// or a dot, and hardfloat or softfloat may follow the architecture. The name may contain
// nothing else, because the signer and users of gpg see only the name.
func (p Package) FitsName(file string) (fits, hasVersion bool) {
	// Remove the package's name from the front, and the known parts from the back. Only the
	// version may remain: hello_1.0_linux_amd64.deb leaves "_1.0".
	rest, begins := strings.CutPrefix(file, p.Name)
	rest, ends := strings.CutSuffix(rest, "."+p.Kind)
	if !begins || !ends || p.Name == "" {
		return false, false
	}
	rest, _ = cutLastPart(rest, "hardfloat", "softfloat")
	names := []string{p.Architecture}
	for _, group := range architectures {
		if slices.Contains(group, p.Architecture) {
			names = append(names, group...)
		}
	}
	rest, ok := cutLastPart(rest, names...)
	if !ok {
		return false, false
	}
	rest, _ = cutLastPart(rest, "linux")
	if rest == "" {
		return true, false
	}
	if !isSeparator(rest[0]) {
		return false, false
	}
	// The name may have the package's version without its epoch, or the version as the tag writes it.
	version := strings.TrimPrefix(rest[1:], "v")
	fits = version == epoch.ReplaceAllString(p.Version, "") || isSpellingOf(p.Kind, p.Version, version)
	return fits, fits
}

// versionPart matches a separator followed by the beginning of a version.
var versionPart = regexp.MustCompile(`[-_.]v?[0-9]`)

// HasVersion reports whether the file name of a package has a number between the source's
// name and the architecture. Unlike [Package.FitsName], it does not need the package's
// metadata, which may be missing from a publisher's claim (the list of files of its own
// build).
func HasVersion(file, source, kind string) bool {
	rest := strings.TrimSuffix(strings.TrimPrefix(file, source), "."+kind)
	rest, _ = cutLastPart(rest, "hardfloat", "softfloat")
	rest, _ = cutLastPart(rest, slices.Concat(architectures...)...)
	return versionPart.MatchString(rest)
}

// cutLastPart removes a separator followed by one of parts from the end of s, ignoring
// case.
func cutLastPart(s string, parts ...string) (rest string, found bool) {
	for _, part := range parts {
		at := len(s) - len(part)
		if at <= 0 {
			continue
		}
		if isSeparator(s[at-1]) && strings.EqualFold(s[at:], part) {
			return s[:at-1], true
		}
	}
	return s, false
}

func isSeparator(c byte) bool { return c == '_' || c == '-' || c == '.' }

package pkgname

import (
	"cmp"
	"slices"
	"strings"
)

// nativeArchitectures maps a kind of package, and the architecture in a file name, to the
// architecture that the packaging tool nfpm writes into the package.
var nativeArchitectures = map[string]map[string]string{
	"deb":  {"x86_64": "amd64", "64bit": "amd64", "aarch64": "arm64", "386": "i386", "armv6": "armhf", "armv7": "armhf", "ppc64le": "ppc64el"},
	"rpm":  {"amd64": "x86_64", "64bit": "x86_64", "arm64": "aarch64", "386": "i386", "armv6": "armv6hl", "armv7": "armv7hl", "all": "noarch"},
	pacman: {"amd64": "x86_64", "64bit": "x86_64", "arm64": "aarch64", "386": "i686", "armv6": "armv6h", "armv7": "armv7h", "all": "any"},
}

// Guess returns the name, version and architecture that the packaging tool nfpm gives a
// package by default, judging by its file name. kind is the kind of package, and tagVersion
// is the version of the Git tag. Guess returns false unless file has that version and a
// known architecture, in the form described at [Package.FitsName].
func Guess(file, kind, tagVersion string) (Package, bool) {
	stem, _ := cutLastPart(strings.TrimSuffix(file, "."+kind), "hardfloat", "softfloat")
	rest, known := cutLastPart(stem, append(slices.Concat(architectures...), "riscv64", "s390x")...)
	versions := spellingsOf(kind, tagVersion)
	if !known || versions == nil || nativeArchitectures[kind] == nil {
		return Package{}, false
	}
	architecture := strings.ToLower(stem[len(rest)+1:])
	rest, _ = cutLastPart(rest, "linux")
	name, ok := cutLastPart(rest, tagVersion, "v"+tagVersion)
	p := Package{
		Kind: kind,
		Name: name,
		// The last spelling is the one that nfpm writes, with three numbers if possible.
		Version:      versions[len(versions)-1],
		Architecture: cmp.Or(nativeArchitectures[kind][architecture], architecture),
	}
	if kind != "deb" {
		p.Version += "-1" // rpm and pacman require a release, and nfpm's default is 1
	}
	return p, ok
}

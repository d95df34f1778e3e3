package repodir

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// machineKind lists the names that different tools use for one architecture. The names are
// used to warn about a package that was built with another tool's name, such as a deb for
// x86_64, which apt would not install.
type machineKind struct {
	dpkg   string
	pacman string // empty if the distributions with pacman do not agree on a name
	rpm    string
	others []string // as Go, goreleaser and uname write it
}

// machineKinds are the architectures that have several names. For an ambiguous name, the
// likeliest architecture comes first.
var machineKinds = []machineKind{
	{"all", "any", "noarch", nil},
	{"amd64", "x86_64", "x86_64", []string{"x86-64", "x64", "64bit", "64-bit", "amd64v1", "amd64v2", "amd64v3", "amd64v4"}},
	{"i386", "i686", "i686", []string{"386", "x86", "ia32", "32bit", "32-bit"}},
	{"arm64", "aarch64", "aarch64", []string{"armv8", "arm64v8"}},
	{"armhf", "armv7h", "armv7hl", []string{"arm", "arm7", "arm_7", "armv7", "armv7l", "armhfp"}},
	{"armhf", "armv6h", "armv6hl", []string{"arm", "arm6", "arm_6", "armv6", "armv6l"}},
	{"armel", "arm", "armv5tel", []string{"arm5", "arm_5", "armv5", "armv6"}},
	{"loong64", "", "loongarch64", nil},
	{"mipsel", "", "mipsel", []string{"mipsle"}},
	{"mips64el", "", "mips64el", []string{"mips64le"}},
	{"ppc64el", "", "ppc64le", []string{"powerpc64le"}},
}

// rareArchitectures are the names that dpkg has for Linux besides [knownArchitectures].
var rareArchitectures = []string{
	"arc", "arm64ilp32", "armeb", "avr32", "m32r", "mips", "mips64", "mips64r6", "mips64r6el", "mipsn32", "mipsn32el", "mipsn32r6",
	"mipsn32r6el", "mipsr6", "mipsr6el", "nios2", "or1k", "powerpcel", "powerpcspe", "s390", "sh3", "sh3eb", "sh4eb", "sparc", "tilegx",
}

func (k machineKind) names() []string {
	names := append([]string{k.dpkg, k.rpm}, k.others...)
	if k.pacman != "" {
		names = append(names, k.pacman)
	}
	return names
}

func (k machineKind) isCalled(name string) bool {
	return slices.Contains(k.names(), strings.ToLower(name))
}

// ClientsArchitecture translates the architecture name to the name that clients of format
// use, such as aarch64 to arm64 for apt. For an unknown name, it returns "" for apt and
// rpm, and name itself for pacman.
func ClientsArchitecture(format policy.IndexFormat, name string) string {
	switch format {
	case policy.IndexPacman:
		return pacmanArchitecture(name)
	case policy.IndexRPM:
		return rpmArchitecture(name)
	default:
		return dpkgArchitecture(name)
	}
}

// ArchitectureWarning returns a warning if no usual client of format has the architecture
// of the package, and otherwise "". The warning refers to the file as name.
func (p PackageFile) ArchitectureWarning(format policy.IndexFormat, name string) string {
	clientsName := ClientsArchitecture(format, p.Architecture)
	if clientsName == p.Architecture {
		return ""
	}
	problem := fmt.Sprintf("%s has the architecture %s, so no usual machine installs it; ", name, p.Architecture)
	if clientsName != "" {
		return problem + fmt.Sprintf("build it with %s, which is the name that %s uses", clientsName, format)
	}
	command := "dpkg --print-architecture"
	if format == policy.IndexRPM {
		command = "rpm --eval '%{_target_cpu}'"
	}
	return problem + fmt.Sprintf("build it with the name that `%s` prints on your users' machines", command)
}

func rpmArchitecture(name string) string {
	if lower := strings.ToLower(name); pkgname.IsRPMArchitecture(lower) {
		return lower
	}
	for _, k := range machineKinds {
		if k.isCalled(name) {
			return k.rpm
		}
	}
	return ""
}

func dpkgArchitecture(name string) string {
	if name == "any" {
		// Do not translate pacman's "any" to "all": in Debian, it means one package for
		// each architecture.
		return ""
	}
	for _, k := range machineKinds {
		if k.isCalled(name) {
			return k.dpkg
		}
	}
	processor := name[strings.LastIndexByte(name, '-')+1:] // Other systems have names such as musl-linux-amd64.
	if slices.Contains(knownArchitectures, processor) || slices.Contains(rareArchitectures, processor) {
		return name
	}
	return ""
}

// pacmanArchitecture accepts unknown names, because each distribution chooses its own.
func pacmanArchitecture(name string) string {
	if slices.ContainsFunc(machineKinds, func(k machineKind) bool { return k.pacman == name }) {
		return name
	}
	for _, k := range machineKinds {
		if k.pacman != "" && k.isCalled(name) {
			return k.pacman
		}
	}
	return name
}

// mayBeSameMachines reports whether two names can stand for one architecture.
func mayBeSameMachines(a, b string) bool {
	return a == b || slices.ContainsFunc(machineKinds, func(k machineKind) bool { return k.isCalled(a) && k.isCalled(b) })
}

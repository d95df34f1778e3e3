package packaging

import "strings"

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

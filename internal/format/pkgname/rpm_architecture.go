package pkgname

import "slices"

// families groups the architectures that dnf and zypper know by compatibility. A machine
// accepts packages for its own architecture and for those after it in the same family, and
// prefers them in this order. The families follow the policies of libsolv 0.7, on which
// both clients are built.
var families = [][]string{
	{"x86_64_v4", "x86_64_v3", "x86_64_v2", "x86_64", "athlon", "i686", "i586", "i486", "i386"},
	{"aarch64"},
	{"armv8hcnl", "armv8hnl", "armv8hl", "armv7hnl", "armv7hl", "armv6hl"},
	{"armv8l", "armv7l", "armv6l", "armv5tejl", "armv5tel", "armv5tl", "armv5l", "armv4tl", "armv4l", "armv3l"},
	{"ppc64le"},
	{"ppc64p7", "ppc64", "ppc"},
	{"s390x", "s390"},
	{"riscv64"},
	{"riscv32"},
	{"loongarch64"},
	{"mips64el"},
	{"mips64"},
	{"mipsel"},
	{"mips"},
	{"sparc64v", "sparc64", "sparcv9v", "sparcv9", "sparcv8", "sparc"},
	{"sh4a", "sh4"},
	{"sh3"},
	{"alpha"},
	{"ia64"},
	{"m68k"},
}

// RPMFamily returns the compatible architectures among which a machine may choose, including
// architecture itself, the most preferred first. It returns nil for noarch, for src, and
// for a name that clients do not know. The caller must not change the result.
func RPMFamily(architecture string) []string {
	for _, family := range families {
		if slices.Contains(family, architecture) {
			return family
		}
	}
	return nil
}

// IsRPMArchitecture reports whether dnf and zypper know a package's architecture by this name.
func IsRPMArchitecture(name string) bool {
	return name == "noarch" || name == RPMSourceArchitecture || RPMFamily(name) != nil
}

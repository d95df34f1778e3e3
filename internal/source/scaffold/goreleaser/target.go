package goreleaser

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// target is a platform for which a goreleaser configuration builds. variant is the value of
// GOARM, GOAMD64 or the like.
type target struct{ os, arch, variant string }

// ports lists, for each GOOS, the values of GOARCH that goreleaser accepts. A build's
// matrix skips other pairs.
var ports = map[string]string{
	"aix": "ppc64", "android": "386 amd64 arm arm64", "darwin": "amd64 arm64", "dragonfly": "amd64",
	"freebsd": "386 amd64 arm arm64", "illumos": "amd64", "ios": "arm64", "js": "wasm",
	"linux":  "386 amd64 arm arm64 loong64 mips mips64 mips64le mipsle ppc64 ppc64le riscv64 s390x",
	"netbsd": "386 amd64 arm arm64", "openbsd": "386 amd64 arm arm64 riscv64", "plan9": "386 amd64 arm",
	"solaris": "amd64", "wasip1": "wasm", "windows": "386 amd64 arm arm64",
}

// IsPort reports whether goreleaser builds for this GOOS and GOARCH.
func IsPort(os, arch string) bool { return slices.Contains(strings.Fields(ports[os]), arch) }

// firstClass are Go's first-class ports, which a target name such as go_first_class stands
// for.
var firstClass = []string{"darwin_amd64", "darwin_arm64", "linux_386", "linux_amd64", "linux_arm", "linux_arm64", "windows_386", "windows_amd64"}

// variants describes the variant of each architecture: its name in the configuration
// (setting), in templates (field) and in the environment (variable), and goreleaser's
// default value (fallback).
var variants = map[string]struct{ setting, field, variable, fallback string }{
	"386":      {"go386", "I386", "GO386", "sse2"},
	"amd64":    {"goamd64", "Amd64", "GOAMD64", "v1"},
	"arm":      {"goarm", "Arm", "GOARM", "6"},
	"arm64":    {"goarm64", "Arm64", "GOARM64", "v8.0"},
	"mips":     {"gomips", "Mips", "GOMIPS", "hardfloat"},
	"mipsle":   {"gomips", "Mips", "GOMIPS", "hardfloat"},
	"mips64":   {"gomips", "Mips", "GOMIPS64", "hardfloat"},
	"mips64le": {"gomips", "Mips", "GOMIPS64", "hardfloat"},
	"ppc64":    {"goppc64", "Ppc64", "GOPPC64", "power8"},
	"ppc64le":  {"goppc64", "Ppc64", "GOPPC64", "power8"},
	"riscv64":  {"goriscv64", "Riscv64", "GORISCV64", "rva20u64"},
}

func (p target) String() string { return strings.TrimSuffix(p.os+"_"+p.arch+"_"+p.variant, "_") }

// compareVariants orders targets by architecture, and then by [target.level], so that the
// variant that runs on the most machines comes first.
func compareVariants(a, b target) int {
	levelA, levelB := a.level(), b.level()
	return cmp.Or(cmp.Compare(a.arch, b.arch), cmp.Compare(len(levelA), len(levelB)), cmp.Compare(levelA, levelB)) // power9 is below power10
}

// level returns the generation of processors that the variant needs, such as v3, or 7 for
// "7,softfloat". It is empty for the variant softfloat, which needs the least.
func (p target) level() string {
	level, _, _ := strings.Cut(p.variant, ",")
	return strings.TrimSuffix(level, "softfloat")
}

// explicitVariant returns the variant, or "" if it is go's default. For arm it always
// returns the variant, because the default depends on the machine.
func (p target) explicitVariant() string {
	if p.arch != "arm" && p.variant == variants[p.arch].fallback {
		return ""
	}
	return p.variant
}

// fullArch returns the architecture with its explicit variant, such as armv7, amd64v3 or
// mips_softfloat.
func (p target) fullArch() string {
	switch {
	case p.arch == "arm":
		return "armv" + p.variant
	case p.arch == "amd64", p.explicitVariant() == "":
		return p.arch + p.explicitVariant()
	}
	return p.arch + "_" + p.variant
}

// environment returns the assignments that select the target: GOOS, GOARCH and each of the
// variant variables in variables. Those that the target does not need are set to "".
func (p target) environment(variables []string) []string {
	env := []string{"GOOS=" + p.os, "GOARCH=" + p.arch}
	own := fields{variants[p.arch].variable: p.explicitVariant()}
	for _, name := range variables {
		env = append(env, name+"="+own[name])
	}
	return env
}

// extension returns the file extension of a program for this target.
func (p target) extension() string {
	return fields{"windows": ".exe", "js": ".wasm", "wasip1": ".wasm"}[p.os]
}

// fields returns the template fields that describe the target. The fields for the variants
// of other architectures are empty.
func (p target) fields() fields {
	f := fields{"Os": p.os, "Arch": p.arch, "Target": p.String()}
	for _, v := range variants {
		f[v.field] = ""
	}
	f[variants[p.arch].field] = p.variant
	// An arm variant may have a suffix for floating point, as in "7,softfloat".
	f["Arm"], f["Abi"], _ = strings.Cut(f["Arm"], ",")
	return f
}

// isIgnoredBy reports whether the target has all values that entry, an item of a build's
// setting ignore, specifies.
func (p target) isIgnoredBy(entry *node) bool {
	own := fields{"goos": p.os, "goarch": p.arch, variants[p.arch].setting: p.variant}
	for key, value := range entry.Members {
		if value.Scalar != "" && value.Scalar != own[key] {
			return false
		}
	}
	return true
}

func newTarget(os, arch, variant string) target {
	return target{os, arch, cmp.Or(variant, variants[arch].fallback)}
}

var targetName = regexp.MustCompile(`\A([a-z0-9]+)_([a-z0-9]+)(?:_([a-z0-9.,]+))?\z`)

// targetsOf returns the targets of a build. Their system, architecture and variant need no
// quoting in a shell.
func (t *translator) targetsOf(build *node) []target {
	names := build.Get("targets").Texts()
	if names == nil {
		names = t.matrixOf(build)
	}
	if at := slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, "_first_class") }); at >= 0 {
		names = slices.Replace(names, at, at+1, firstClass...)
	}
	var all []target
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch m := targetName.FindStringSubmatch(name); {
		// An explicit target may pair any known system with an architecture that Linux has.
		case m == nil, ports[m[1]] == "", !IsPort(m[1], m[2]) && !IsPort("linux", m[2]):
			t.omitf("left out: %.40q, which is not a target", name)
		case m[1] == "windows" && m[2] == "arm":
			t.omitf("left out: windows/arm, which Go and goreleaser no longer support")
		default:
			all = append(all, newTarget(m[1], m[2], m[3]))
		}
	}
	return slices.Compact(all)
}

// matrixOf returns the target names for all combinations of a build's settings goos, goarch
// and variant. It skips the combinations that goreleaser does not accept, or that the build
// ignores.
func (t *translator) matrixOf(build *node) []string {
	var names []string
	ignored := build.Get("ignore").Items()
	for _, os := range build.Get("goos").Texts("linux", "darwin", "windows") {
		for _, arch := range build.Get("goarch").Texts("amd64", "arm64", "386") {
			for _, variant := range build.Get(variants[arch].setting).Texts("") {
				// Charge a nominal 16 bytes against [MaxWork] for each entry of ignore.
				if !t.spend(len(variant) + 16*len(ignored)) {
					return nil
				}
				if p := newTarget(os, arch, variant); IsPort(os, arch) && !slices.ContainsFunc(ignored, p.isIgnoredBy) {
					names = append(names, p.String())
				}
			}
		}
	}
	return names
}

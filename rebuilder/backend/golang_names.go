package backend

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/gomodules"
)

// otherArchitectures maps the architectures that goArchitectures lacks to the GOARCH that a
// recipe for them must name in its parameter "goarch". Unlike the values of goArchitectures,
// these are not used as defaults: older rebuilders do not know them, and would disagree
// with newer ones on whether a recipe without goarch can be built.
var otherArchitectures = map[string]string{
	"arm": "arm", "armel": "arm", "armv6h": "arm", "armv6l": "arm", "ppc64": "ppc64", "wasm": "wasm",
	"mips": "mips", "mipsel": "mipsle", "mips64": "mips64", "mips64el": "mips64le",
	// Go has no port to these, so their entries only prevent a build for another GOARCH
	// under their name.
	"alpha": "alpha", "hppa": "hppa", "ia64": "ia64", "m68k": "m68k", "powerpc": "ppc",
	"s390": "s390", "sh4": "sh", "sparc": "sparc", "sparc64": "sparc64", "x32": "amd64p32",
}

// checkGoSource returns an error if the request's source name, version or architecture
// contradicts the recipe. The source name may be the module's path, or the program name
// that follows from that path or from one of the packages.
func checkGoSource(job Job) error {
	p := job.Recipe.Parameters
	contradiction := func(what, requested, found string) error {
		return contradicted(&packaging.Contradiction{File: "module " + p["module"], What: what, Requested: requested, Found: found})
	}
	names := []string{p["module"], gomodules.ProgramName(p["module"])}
	for program := range strings.SplitSeq(p["packages"], " ") {
		names = append(names, gomodules.ProgramName(program))
	}
	if !slices.Contains(names, job.Source) {
		return contradiction("source", job.Source, strings.Join(slices.Compact(names), " or "))
	}
	if strings.TrimPrefix(job.Version, "v") != strings.TrimPrefix(p["version"], "v") {
		return contradiction("version", job.Version, p["version"])
	}
	architecture := packaging.Architecture(job.Architecture)
	if expected := cmp.Or(goArchitectures[architecture], otherArchitectures[architecture]); expected != "" && expected != goarch(job) {
		return contradiction("architecture", job.Architecture, goarch(job))
	}
	return nil
}

// versionedNames is the value of the recipe parameter "names" that gives every version
// and architecture of a program its own file name. A file name can have only one content
// in a suite, so a plain name would belong to the first version forever.
const versionedNames = "versioned"

// goSuffix returns the suffix that the recipe adds to the names of programs, before any
// .exe.
func goSuffix(job Job) string {
	p := job.Recipe.Parameters
	if p["names"] != versionedNames {
		return ""
	}
	return "_" + p["version"] + "_" + goos(job) + "_" + goarch(job)
}

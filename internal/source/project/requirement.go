package project

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// requirement is a Debian package that the build environment must have.
type requirement struct {
	name string
	// minVersion is the oldest acceptable upstream version, or empty. spec is the Python
	// requirement that the package stands for, or empty.
	minVersion, spec string
}

// debianNames are the Python projects whose Debian package is not python3-NAME.
var debianNames = map[string]string{
	"beautifulsoup4": "python3-bs4",
	"cmake":          "cmake",
	"cython":         "cython3",
	"flit":           "flit",
	"flit-core":      "flit",
	"gitpython":      "python3-git",
	"meson":          "meson",
	"meson-python":   "python3-mesonpy",
	"ninja":          "ninja-build",
	"pyyaml":         "python3-yaml",
	"scikit-build":   "python3-skbuild",
}

// compilerUsers are the Python build requirements that suggest that a project compiles
// extensions.
var compilerUsers = []string{"cffi", "cython", "meson-python", "nanobind", "pybind11", "scikit-build", "scikit-build-core"}

var (
	// pythonRequirement matches a name with optional extras and versions. It does not match
	// a requirement with a marker or a URL. Only the build environment's Python can
	// evaluate those, so the built-in rule checks them there.
	pythonRequirement = regexp.MustCompile(`\A\s*([A-Za-z0-9][\w.-]{0,80})\s*(?:\[[^\]]*\])?([\s\w.*+!~<=>,()-]*)\z`)
	// lowerBound captures the minimum version without trailing zeros, because Debian orders
	// 1.0 after 1.
	lowerBound = regexp.MustCompile(`(?:>=?|==|~=)\s*(\d+(?:\.\d+)*?)(?:\.0+)*(?:\.\*)?\s*(?:[,)]|\z)`)
)

// requirements returns the Debian packages that the built-in rule for Python needs to build
// the project. A build tool that the project supplies as a locked or input wheel (p.wheels)
// needs no package of its own. withCommand is true if the build file's command runs after
// the rule; that command may rely on python3 -m build.
func (p *python) requirements(withCommand bool) []requirement {
	var all []requirement
	if len(p.wheels) > 0 {
		all = append(all, requirement{name: "python3-pip"})
	}
	if len(p.wheels) == 0 || withCommand {
		// Older versions of setuptools declare their need for wheel only during the build.
		all = append(all, requirement{name: "python3-build"}, requirement{name: "python3-wheel"})
	}
	compiles := p.compiles
	for _, spec := range p.requires {
		m := pythonRequirement.FindStringSubmatch(spec)
		if m == nil {
			continue
		}
		project := policy.NormalName(m[1])
		r := requirement{name: debianNames[project], spec: strings.Join(strings.Fields(m[1]+m[2]), "")}
		if r.name == "" {
			r.name = "python3-" + strings.TrimPrefix(project, "python-")
		}
		if bound := lowerBound.FindStringSubmatch(m[2]); bound != nil {
			r.minVersion = bound[1]
		}
		if p.wheels[project] == 0 {
			all = append(all, r)
		}
		compiles = compiles || slices.Contains(compilerUsers, project)
	}
	if compiles {
		all = append(all, requirement{name: "build-essential"}, requirement{name: "python3-dev"})
	}
	return all
}

// Packages returns the Debian packages that the build requires, sorted, in the syntax of
// the build file. It returns none if the build runs in an image.
func (p *Project) Packages() []string {
	var names []string
	for _, r := range p.requirements {
		names = append(names, r.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// CheckVersions returns an error if a package in list is older than the lower bound of the
// Python build requirement that it stands for. The build would detect that too, but only
// after the environment is installed.
func (p *Project) CheckVersions(list buildenv.List) error {
	for _, r := range p.requirements {
		at := slices.IndexFunc(list.Packages, func(have buildenv.Package) bool { return have.Name == r.name })
		if at < 0 || r.minVersion == "" {
			continue
		}
		have := list.Packages[at].Version
		// Compare without Debian's epoch, the number before the colon.
		if packaging.CompareVersions(have[strings.IndexByte(have, ':')+1:], r.minVersion) < 0 {
			return p.AdviseLock(fmt.Errorf("the project requires %.60s, but %s %s of the build environment is too old", r.spec, r.name, have), p.NewerTools())
		}
	}
	return nil
}

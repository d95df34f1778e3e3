package project

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
)

// Summary describes what a project builds, for code that advises its maintainer.
type Summary struct {
	// Builds describes the outputs, such as "a source tarball, an sdist and a wheel".
	Builds string
	// These fields report which built-in rules apply. Those rules build a source tarball,
	// Python packages and Go programs without a command in the project's build file.
	Tarball, Python, GoPrograms bool
	// Command is true if the build file has a command.
	Command bool
	// CompiledWheel is true if the wheel is likely to contain compiled code.
	CompiledWheel bool
	// Chosen is true if the build file has a command, or explicitly turns on the rule for
	// the tarball or for Python.
	Chosen bool
}

// Summary returns what is built.
func (p *Project) Summary() Summary {
	return Summary{
		Builds: p.describeBuilds(), Tarball: p.tarball, Python: p.python != nil, GoPrograms: p.GoPrograms,
		CompiledWheel: p.python != nil && slices.Contains(p.Packages(), "python3-dev"), Chosen: p.chosen, Command: p.command != "",
	}
}

// Summary returns what is built.
func (p *Plan) Summary() Summary { return p.project.Summary() }

// choosesBuild returns the value for [Summary.Chosen].
func (f buildFile) choosesBuild() bool {
	return f.command != "" || f.tarball != nil && *f.tarball || f.python != nil && *f.python
}

// PythonTools returns the normalized names of a Python project's build requirements, except
// those with an environment marker or a URL.
func (p *Project) PythonTools() []string {
	var names []string
	for _, spec := range p.pythonRequires {
		if m := pythonRequirement.FindStringSubmatch(spec); m != nil && !strings.Contains(spec, ";") {
			names = append(names, policy.NormalName(m[1]))
		}
	}
	return names
}

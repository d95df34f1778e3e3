package project

import (
	_ "embed"

	"github.com/reprosign/reprosign/internal/base/words"
)

var (
	//go:embed rules/tarball.sh
	tarballScript string
	//go:embed rules/check_requirements.py
	checkRequirements string
	// normalizeSdist is the script that makes an sdist reproducible. Unlike
	// normalizeArchives, it renames the top directory, copies hard links and gives symlinks
	// the mode 755. Earlier releases can be rebuilt only with exactly that output.
	//go:embed rules/normalize_sdist.py
	normalizeSdist string
)

// Step is one step of a build: a script for sh -e, with its arguments. It starts in the
// checkout, whose parent directory it may write to, and has the variables that
// docs/reference/build-file.md lists.
type Step struct {
	Script string
	Args   []string
}

// Steps returns the steps that build the project, in order. They do not build its Go
// programs. submodules are the paths of the checkout's submodules, parents first.
func (p *Project) Steps(source, version string, submodules []string) []Step {
	var steps []Step
	if p.tarball {
		name := source + "-" + version
		if p.isPython {
			// NAME-VERSION.tar.gz is the name of the Python sdist.
			name += "-source"
		}
		steps = append(steps, Step{tarballScript, append([]string{name + ".tar.gz"}, submodules...)})
	}
	if p.python != nil {
		steps = append(steps, p.pythonStep())
	}
	if p.command != "" {
		steps = append(steps, Step{Script: p.command})
	}
	if p.normalize != nil {
		steps = append(steps, p.normalizeStep(source, version))
	}
	return steps
}

// describeBuilds lists the project's outputs for a message.
func (p *Project) describeBuilds() string {
	var parts []string
	if p.tarball {
		parts = append(parts, "a source tarball")
	}
	if p.python != nil {
		parts = append(parts, "an sdist", "a wheel")
	}
	if p.GoPrograms {
		parts = append(parts, "Go programs")
	}
	if p.command != "" {
		parts = append(parts, "the outputs of "+FileName)
	}
	return words.And(parts)
}

package project

import (
	_ "embed"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// normalizeArchives is the script behind the build file's setting "normalize". It rewrites
// the archives that the setting names, so that the order, times and owners of their members
// do not vary between builds. It runs in the build environment, whose compressors are the
// same on every rebuilder.
//
//go:embed rules/normalize.py
var normalizeArchives string

// normalizeRequirements always includes zstd, since a pattern does not show how its files
// are compressed.
var normalizeRequirements = []requirement{{name: "python3"}, {name: "zstd"}}

// unlikeInPython matches backslashes and negated character classes, which Python's patterns
// interpret differently from [path.Match].
var unlikeInPython = regexp.MustCompile(`\\|\[[!^]`)

func checkNormalizePattern(pattern string) error {
	if found := unlikeInPython.FindString(pattern); found != "" {
		return fmt.Errorf("%.100q: %s is not supported here; write ? for that character", pattern, found)
	}
	return checkPattern(pattern)
}

// normalizeStep returns the step that rewrites the archives in the setting "normalize".
func (p *Project) normalizeStep(source, version string) Step {
	// With -I, a file in the checkout cannot shadow a Python module.
	step := Step{Script: `python3 -I -c "$@"`, Args: []string{normalizeArchives}}
	for _, pattern := range p.normalize {
		step.Args = append(step.Args, expandPattern(pattern, source, version))
	}
	return step
}

// NormalizePattern returns an entry to suggest for the setting "normalize". file is the
// base name of a released file, which the entry matches. The version in the name is
// replaced by a variable. The result is empty if no pattern in the build file's outputs
// matches file.
func (p *Plan) NormalizePattern(file string) string {
	for _, pattern := range p.project.outputs {
		if ok, _ := path.Match(path.Base(expandPattern(pattern, p.Source, p.Version)), file); ok {
			return path.Join(path.Dir(pattern), strings.Replace(file, p.Version, "${REPROSIGN_VERSION}", 1))
		}
	}
	return ""
}

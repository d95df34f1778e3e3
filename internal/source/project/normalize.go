package project

import (
	_ "embed"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// normalizeArchives runs in the build environment, whose compressors are the same on every rebuilder.
//
//go:embed rules/normalize.py
var normalizeArchives string

// normalizeRequirements always includes zstd, since a pattern does not show how its files
// are compressed.
var normalizeRequirements = []requirement{{name: "python3"}, {name: "zstd"}}

// unlikeInPython finds syntax that means one thing in Python's patterns and another in output patterns.
var unlikeInPython = regexp.MustCompile(`\\|\[[!^]`)

func checkNormalizePattern(pattern string) error {
	if found := unlikeInPython.FindString(pattern); found != "" {
		return fmt.Errorf("%.100q: %s is not supported here; write ? for that character", pattern, found)
	}
	return checkPattern(pattern)
}

// normalizeStep returns the step that rewrites the archives in the setting normalize.
func (p *Project) normalizeStep(source, version string) Step {
	// With -I, a file in the checkout cannot shadow a Python module.
	step := Step{Script: `python3 -I -c "$@"`, Args: []string{normalizeArchives}}
	for _, pattern := range p.normalize {
		step.Args = append(step.Args, expandPattern(pattern, source, version))
	}
	return step
}

// NormalizePattern returns an entry for the setting normalize that matches only this released file,
// also in later versions. It is empty if the file is not among the build file's outputs.
func (p *Plan) NormalizePattern(file string) string {
	for _, pattern := range p.project.outputs {
		if ok, _ := path.Match(path.Base(expandPattern(pattern, p.Source, p.Version)), file); ok {
			return path.Join(path.Dir(pattern), strings.Replace(file, p.Version, "${REPROSIGN_VERSION}", 1))
		}
	}
	return ""
}

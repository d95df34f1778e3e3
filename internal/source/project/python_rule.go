package project

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest/policy"
)

// These scripts are the built-in rule that builds a Python project's sdist and wheel.
var (
	//go:embed rules/python.sh
	pythonScript string
	//go:embed rules/python_build.py
	pythonBuild string
	//go:embed rules/python_checks.py
	pythonChecks string
	//go:embed rules/python_hook.py
	pythonHook string
	//go:embed rules/python_tools.py
	pythonTools string
)

// maxPythonRule bounds an encoded [pythonRule], in bytes. It becomes one argument of a program.
const maxPythonRule = 120 << 10

// pythonRule is the description of a project that is passed to rules/python_build.py as
// JSON. The script cannot read pyproject.toml itself, because older versions of Python have
// no TOML parser.
type pythonRule struct {
	Backend     string   `json:"backend"`
	BackendPath []string `json:"backendPath"`
	Requires    []string `json:"requires"`
	// Declared are the keys of the table [project] whose value is or contains a nonempty
	// string. The script checks the wheel's metadata against them.
	Declared []string `json:"declared"`
	// Inputs are the names of the build file's inputs that are wheels.
	Inputs []string `json:"inputs"`
	// HasLock is true if the project's lock files pin Python packages.
	HasLock bool `json:"hasLock"`
	// Alternatives lists the packages that have several entries in the lock files. The
	// script chooses among these entries by their markers.
	Alternatives []alternative `json:"alternatives"`
}

// alternative is one locked version of a package. Marker is its environment marker (PEP
// 508), such as python_version < "3.12".
type alternative struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Marker  string `json:"marker"`
}

// wheelName is NAME-VERSION[-BUILD]-PYTHON-ABI-PLATFORM.whl.
var wheelName = regexp.MustCompile(`\A([^-]+)(?:-[^-]+){4,5}\.whl\z`)

// preparePython sets p.python.wheels and p.python.rule.
func (p *Project) preparePython() error {
	py := p.python
	rule, err := py.readBackend()
	if err != nil {
		return err
	}
	locked := p.Locks.Python()
	rule.HasLock = len(locked) > 0
	py.wheels = map[string]int{}
	for _, l := range locked {
		py.wheels[l.Name]++
	}
	for _, l := range locked {
		if py.wheels[l.Name] > 1 {
			rule.Alternatives = append(rule.Alternatives, alternative{l.Name, l.Version, l.Marker})
		}
	}
	for _, in := range p.Inputs {
		if m := wheelName.FindStringSubmatch(in.Name); m != nil {
			py.wheels[policy.NormalName(m[1])]++
			rule.Inputs = append(rule.Inputs, in.Name)
		}
	}
	if py.rule, err = json.Marshal(rule); err != nil {
		return fmt.Errorf("the Python project's build requirements are not text: %w", err)
	}
	if len(py.rule) > maxPythonRule {
		return fmt.Errorf("the Python project's build requirements and the markers of its locks have more than %d bytes; lock only what the build requires", maxPythonRule)
	}
	return nil
}

// readBackend reads the build back-end and the declared metadata from pyproject.toml.
func (p *python) readBackend() (pythonRule, error) {
	var t struct {
		BuildSystem struct {
			Backend string   `toml:"build-backend"`
			Path    []string `toml:"backend-path"`
		} `toml:"build-system"`
		Project map[string]any `toml:"project"`
	}
	if err := toml.Unmarshal(p.pyproject, &t); err != nil {
		return pythonRule{}, fmt.Errorf("pyproject.toml: %w", explainTOML(err))
	}
	const legacy = "setuptools.build_meta:__legacy__" // as PEP 517 says
	rule := pythonRule{Backend: cmp.Or(t.BuildSystem.Backend, legacy), BackendPath: t.BuildSystem.Path, Requires: p.requires}
	for _, key := range slices.Sorted(maps.Keys(t.Project)) {
		if hasText(t.Project[key]) {
			rule.Declared = append(rule.Declared, key)
		}
	}
	return rule, nil
}

// hasText reports whether a value of TOML is or contains a string that is not empty.
func hasText(value any) bool {
	switch v := value.(type) {
	case string:
		return v != ""
	case []any:
		return slices.ContainsFunc(v, hasText)
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(v)), hasText)
	}
	return false
}

// pythonStep returns the step that builds the sdist and the wheel.
func (p *Project) pythonStep() Step {
	// The script takes the encoded pythonRule, and then the name and text of each Python
	// file that it needs.
	return Step{Script: pythonScript, Args: []string{
		string(p.python.rule),
		"check_requirements.py", checkRequirements,
		"normalize_sdist.py", normalizeSdist,
		"python_build.py", pythonBuild,
		"python_checks.py", pythonChecks,
		"python_hook.py", pythonHook,
		"python_tools.py", pythonTools,
	}}
}

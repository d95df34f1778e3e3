package project

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest"
)

// Limits of pyproject.toml, setup.cfg and setup.py.
const (
	MaxMetadata = 256 << 10 // bytes of each
	// maxTOMLMarks bounds the dots and opening brackets of pyproject.toml, and so the depth of its values.
	maxTOMLMarks = 16 << 10
	// maxRequirement bounds a build requirement, in bytes. It becomes an argument of a program.
	maxRequirement = 1024
)

// python is the metadata of a Python project that can be read without running its files.
type python struct {
	// name and version are empty if they are not read from static metadata; version comes
	// only from [project] in pyproject.toml. namedIn is the file that has them.
	name, version, namedIn string
	// likelyName is the name that a pattern found in setup.py. It is only a guess, because
	// setup.py is a program, so it cannot contradict a request.
	likelyName string
	requires   []string // build requirements, in the syntax of PEP 508
	// compiles is true if the project seems to declare extension modules.
	compiles bool
	// pyproject is the text of pyproject.toml.
	pyproject []byte

	// [Project.preparePython] sets these fields.
	wheels map[string]int // number of locked versions and input wheels, by normalized name
	rule   []byte         // an encoded [pythonRule]
}

// pyproject is the part of pyproject.toml that determines the project's name, version and
// build environment.
type pyproject struct {
	BuildSystem *struct {
		Requires []string `toml:"requires"`
	} `toml:"build-system"`
	Project *struct {
		Name    string `toml:"name"`
		Version string `toml:"version"`
	} `toml:"project"`
	Tool struct {
		Poetry struct {
			Name        string `toml:"name"`
			PackageMode *bool  `toml:"package-mode"`
		} `toml:"poetry"`
		Setuptools struct {
			ExtModules []any `toml:"ext-modules"`
		} `toml:"setuptools"`
		UV struct {
			Package *bool `toml:"package"`
		} `toml:"uv"`
	} `toml:"tool"`
}

// readPython reads the Python metadata of tree. It returns nil if tree is not a Python
// project: many trees have pyproject.toml or setup.cfg only to configure a linter.
func readPython(tree fs.FS) (*python, error) {
	files := map[string][]byte{}
	for _, name := range []string{"pyproject.toml", "setup.cfg", "setup.py"} {
		data, _, err := readFile(tree, name, MaxMetadata)
		if err != nil {
			return nil, err
		}
		files[name] = bytes.TrimPrefix(data, []byte("\ufeff"))
	}
	return parsePython(files["pyproject.toml"], string(files["setup.cfg"]), string(files["setup.py"]))
}

// Patterns for the usual contents of setup.py.
var (
	setupImport     = regexp.MustCompile(`\b(setuptools|distutils|skbuild)\b`)
	setupName       = regexp.MustCompile(`(?s)\bsetup\s*\(.*?\bname\s*=\s*["']([\w.-]+)["']`)
	setupRequires   = regexp.MustCompile(`\bsetup_requires\s*=\s*[\[(]((?:\s|,|#.*|"[^"]*"|'[^']*')*)`)
	quotedOrComment = regexp.MustCompile(`#.*|"([^"]*)"|'([^']*)'`)
	setupPBR        = regexp.MustCompile(`\bpbr\s*=\s*True\b`)
	setupSCM        = regexp.MustCompile(`\buse_scm_version\s*=`)
	setupExtension  = regexp.MustCompile(`\b(ext_modules|cffi_modules)\b`)
)

// parsePython returns the metadata in the contents of the three files, or nil if they
// describe no Python package.
func parsePython(pyprojectTOML []byte, setupCfg, setupPy string) (*python, error) {
	doc, err := parsePyproject(pyprojectTOML)
	if err != nil {
		return nil, fmt.Errorf("pyproject.toml: %w", err)
	}
	cfgName := strings.TrimSpace(iniValue(setupCfg, "metadata", "name"))
	// One of the files must describe a package, and the project must not have turned
	// packaging off in its settings for Poetry or uv.
	described := doc.BuildSystem != nil || doc.Project != nil || cfgName != "" || setupImport.MatchString(setupPy)
	if !described || isOff(doc.Tool.Poetry.PackageMode) || isOff(doc.Tool.UV.Package) {
		return nil, nil //nolint:nilnil // no Python project
	}
	p := &python{pyproject: pyprojectTOML, compiles: doc.Tool.Setuptools.ExtModules != nil || setupExtension.MatchString(setupPy)}
	switch {
	case doc.Project != nil && doc.Project.Name != "":
		p.name = doc.Project.Name
		p.version = doc.Project.Version
		p.namedIn = "pyproject.toml"
	case doc.Tool.Poetry.Name != "": // its version is often a placeholder that a plugin replaces
		p.name = doc.Tool.Poetry.Name
		p.namedIn = "pyproject.toml"
	case cfgName != "":
		p.name = cfgName
		p.namedIn = "setup.cfg"
	}
	if m := setupName.FindStringSubmatch(setupPy); m != nil {
		p.likelyName = m[1]
	}
	p.requires = []string{"setuptools"} // as PEP 518 says
	if doc.BuildSystem != nil {
		p.requires = doc.BuildSystem.Requires
	}
	p.requires = slices.Concat(p.requires, requiredBySetup(setupCfg, setupPy))
	unusable := func(r string) bool { return len(r) > maxRequirement || strings.ContainsRune(r, 0) }
	if len(p.requires) > MaxEntries || slices.ContainsFunc(p.requires, unusable) {
		return nil, fmt.Errorf("the Python project's build requirements must be at most %d lines of text with at most %d bytes each", MaxEntries, maxRequirement)
	}
	return p, nil
}

func parsePyproject(data []byte) (pyproject, error) {
	var t pyproject
	err := ParseTOML(data, &t)
	return t, err
}

// ParseTOML decodes data into the value that into points to, and rejects documents that
// could be nested too deeply. An error includes the line number, if it is known.
func ParseTOML(data []byte, into any) error {
	if n := bytes.Count(data, []byte("[")) + bytes.Count(data, []byte("{")) + bytes.Count(data, []byte(".")); n > maxTOMLMarks {
		return fmt.Errorf("%d dots and brackets, at most %d allowed", n, maxTOMLMarks)
	}
	if err := toml.Unmarshal(data, into); err != nil {
		return explainTOML(err)
	}
	return nil
}

func explainTOML(err error) error {
	reason := attest.CleanReason(strings.TrimPrefix(err.Error(), "toml: "))
	if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := syntax.Position()
		return fmt.Errorf("line %d: %s", line, reason)
	}
	return errors.New(reason)
}

// requiredBySetup returns the build requirements in setup.cfg and setup.py, which
// setuptools would download before it builds.
func requiredBySetup(setupCfg, setupPy string) []string {
	var requirements []string
	for line := range strings.Lines(iniValue(setupCfg, "options", "setup_requires")) {
		line, _, _ = strings.Cut(line, " #")
		requirements = append(requirements, strings.TrimSpace(line))
	}
	if m := setupRequires.FindStringSubmatch(setupPy); m != nil {
		for _, quoted := range quotedOrComment.FindAllStringSubmatch(m[1], -1) {
			requirements = append(requirements, cmp.Or(quoted[1], quoted[2]))
		}
	}
	if setupPBR.MatchString(setupPy) {
		requirements = append(requirements, "pbr")
	}
	if setupSCM.MatchString(setupPy) {
		requirements = append(requirements, "setuptools-scm")
	}
	return slices.DeleteFunc(requirements, func(r string) bool { return r == "" })
}

// iniValue returns the value of key in section of file, the text of an INI file such as
// setup.cfg. The value includes the indented lines that continue it.
func iniValue(file, section, key string) string {
	var value strings.Builder
	inSection := false
	inValue := false
	for line := range strings.Lines(file) {
		content := strings.TrimSpace(line)
		switch {
		case content == "" || content[0] == '#' || content[0] == ';':
		case line[0] == ' ' || line[0] == '\t':
			if inValue {
				value.WriteString(content + "\n")
			}
		case content[0] == '[':
			inSection = content == "["+section+"]"
			inValue = false
		default:
			end := strings.IndexAny(content, "=:")
			inValue = inSection && end > 0 && strings.TrimSpace(content[:end]) == key
			if inValue {
				value.WriteString(content[end+1:] + "\n")
			}
		}
	}
	return value.String()
}

// isOff reports whether an optional setting is present and false.
func isOff(setting *bool) bool { return setting != nil && !*setting }

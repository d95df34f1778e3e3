package scaffold

import (
	"io/fs"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
)

const pythonKind = "Python"

// draftPython is the template for Python projects. It drafts a build file that selects the
// built-in rule for Python, which builds an sdist and a wheel without a command. It returns
// nil if that rule does not apply.
func draftPython(t *tree) (*draft, error) {
	if !t.rules.Python {
		return nil, nil
	}
	return &draft{kind: pythonKind, more: []string{"python: true    # an sdist and a wheel", "tarball: false  # a Python index would refuse it"}}, nil
}

// buildsWheelWith reports whether the built-in rule for Python applies, and pyproject.toml
// or setup.py mentions one of tools. Building the wheel is then assumed to run that tool.
func buildsWheelWith(t *tree, tools ...string) bool {
	return t.rules.Python && slices.ContainsFunc(tools, func(tool string) bool { return strings.Contains(t.code("pyproject.toml", "setup.py"), tool) })
}

// lockPythonTools sets the draft's lock file for Python's build tools: an existing file
// that has them all, or else a new file. Projects publish with the newest tools, and
// Debian's versions produce different files even where the project accepts them.
func (d *draft) lockPythonTools(t *tree, p *project.Project) {
	if p.LockCommand() == "" {
		d.notef("no lock is required: the project names no build requirements")
		return
	}
	if lock := pythonLock(t, p.PythonTools()); lock != "" {
		d.locks = []string{lock}
		d.notef("the build tools come from %s", lock)
		return
	}
	d.locks = []string{project.PythonLock}
}

// pythonLock searches the usual places for lock files that have all tools, and returns the
// one with the fewest packages, or "".
func pythonLock(t *tree, tools []string) (best string) {
	fewest := math.MaxInt
	for _, file := range slices.Concat(t.find("pylock*.toml", "*requirements*.txt", "*build*.txt"), t.list("requirements", "*.txt"), t.list(".github/requirements", "*.txt")) {
		if info, err := fs.Stat(t.Tree, file); err != nil || info.Size() > MaxFile || !strings.Contains(t.text(file), "sha256") {
			continue
		}
		set, err := lockfile.Read(t.Tree, []string{file})
		locked := set.Python()
		lacks := func(tool string) bool {
			return !slices.ContainsFunc(locked, func(p lockfile.PythonPackage) bool { return p.Name == tool })
		}
		if err == nil && len(locked) < fewest && !slices.ContainsFunc(tools, lacks) {
			best = file
			fewest = len(locked)
		}
	}
	return best
}

var (
	linuxWheel        = regexp.MustCompile(`-linux_\w+\.whl\z`)
	linuxWheelRefused = Finding{
		Text:   "PyPI refuses a compiled wheel with a plain Linux tag, such as linux_x86_64",
		Advice: "upload only the sdist, or write a command that runs auditwheel repair in a manylinux image",
	}
	urlDependency = regexp.MustCompile(`@\s*[\w+]+://`)
)

// refusedByPythonIndex returns the reasons why PyPI would reject the files that the
// built-in rules build, as far as the source tree shows them.
func refusedByPythonIndex(t *tree) []Finding {
	if !t.rules.Python {
		return nil
	}
	var found []Finding
	if t.rules.CompiledWheel {
		found = append(found, linuxWheelRefused)
	}
	if strings.Contains(t.Version, "+") {
		found = append(found, Finding{Text: "PyPI refuses the local version " + t.Version, Advice: "tag a version without +"})
	}
	var file struct {
		Project map[string]any `toml:"project"`
	}
	_ = project.ParseTOML([]byte(t.text("pyproject.toml")), &file) // the built-in rule has already parsed it
	if slices.ContainsFunc(stringsIn([]any{file.Project["dependencies"], file.Project["optional-dependencies"]}), urlDependency.MatchString) {
		found = append(found, Finding{Text: "PyPI refuses a dependency on a URL, which pyproject.toml has", Advice: "depend on a released version"})
	}
	if t.rules.Tarball && !t.rules.Chosen {
		found = append(found, Finding{
			Text:     "PyPI refuses the -source.tar.gz, which is not an sdist",
			Advice:   "upload only the other files, or write tarball: false into " + project.FileName,
			Harmless: true,
		})
	}
	return found
}

var (
	normalWheelName   = regexp.MustCompile(`\A[a-z0-9_]+-`)
	earlyLicenseField = regexp.MustCompile(`\AMetadata-Version: 2\.[0-3]\n(.+\n)*License-Expression:`)
)

// inspectSdist returns the problems in metadata, the PKG-INFO of the tarball name. metadata
// may be empty.
func inspectSdist(name, metadata string) []Finding {
	switch {
	case earlyLicenseField.MatchString(metadata):
		return []Finding{{Text: "PyPI refuses " + name + ", which has License-Expression in metadata before version 2.4", Advice: adviceNewerPython}}
	case strings.HasPrefix(metadata, "Metadata-Version: 2.1\n"):
		return []Finding{{Text: name + " has metadata of version 2.1, so it and its wheel may differ from your last release", Advice: adviceNewerPython, Harmless: true}}
	}
	return nil
}

// inspectWheel returns the reasons why PyPI may reject a wheel with this file name.
func inspectWheel(name string) []Finding {
	var found []Finding
	if linuxWheel.MatchString(name) {
		found = append(found, linuxWheelRefused)
	}
	if !normalWheelName.MatchString(name) {
		found = append(found, Finding{Text: "PyPI may refuse " + name + ", whose name is not normalized", Advice: adviceNewerPython})
	}
	return found
}

const adviceNewerPython = "old build tools do this; reprosign build --init says how to lock newer ones"

var flitCommand = regexp.MustCompile(`\bflit (build|publish)\b.*`)

// describeIgnoredFlit returns a warning if the built-in rule for Python applies, and the
// project runs flit build or flit publish without --no-use-vcs. These commands may pack
// other files than flit's build back-end. Otherwise it returns "". It checks only the first
// such command in each file.
func describeIgnoredFlit(t *tree) string {
	if !t.rules.Python {
		return ""
	}
	for _, file := range slices.Concat([]string{"Makefile", "tox.ini"}, t.ciFiles(), t.releaseFiles()) {
		if call := flitCommand.FindString(t.code(file)); call != "" && !strings.Contains(call, "--no-use-vcs") {
			return "the command flit in " + file + " is ignored: it may pack all committed files, but this sdist has only the package and what [tool.flit.sdist] includes"
		}
	}
	return ""
}

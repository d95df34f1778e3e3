package scaffold

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
)

const pythonKind = "Python"

func draftPython(t *tree) (*draft, error) {
	if !t.rules.Python {
		return nil, nil
	}
	return &draft{kind: pythonKind, more: []string{"python: true    # an sdist and a wheel", "tarball: false  # a Python index would refuse it"}}, nil
}

// buildsWheelWith reports whether the rule for Python runs another build system, by way of one of some tools.
func buildsWheelWith(t *tree, tools ...string) bool {
	return t.rules.Python && slices.ContainsFunc(tools, func(tool string) bool { return strings.Contains(t.code("pyproject.toml", "setup.py"), tool) })
}

// lockPythonTools names a lock if the tree has one, or if Debian's tools will not do.
func (d *draft) lockPythonTools(ctx context.Context, t *tree, p *project.Project, o Options) {
	if p.LockCommand() == "" {
		d.notef("no lock is required: the project names no build requirements")
		return
	}
	if lock := pythonLock(t, p.PythonTools()); lock != "" {
		d.locks = []string{lock}
		d.notef("the build tools come from %s", lock)
		return
	}
	howTo := fmt.Sprintf("add locks: [%s], and commit the file that this writes: %s", project.PythonLock, p.LockCommand())
	var e *apt.Environment
	c, err := o.Archives()
	if err == nil {
		e, err = apt.PackageEnvironment(ctx, c, p.Packages())
	}
	switch {
	case err != nil && !errors.Is(err, apt.ErrNotInstallable):
		d.notef("no packages were looked up: %v", err)
		d.notef("if Debian's build tools are too old, %s", howTo)
	case err != nil || p.CheckVersions(e.List) != nil:
		d.locks = []string{project.PythonLock}
		d.notef("%s lacks the build tools, or has them in too old a version", c.Archives[0].Name)
		d.requireLock(project.PythonLock, p.LockCommand())
	default:
		d.notef("no lock is required: %s has the build tools in versions that the project accepts", c.Archives[0].Name)
		d.notef("newer tools write other metadata; to use them, %s", howTo)
	}
}

// pythonLock returns the smallest lock file that has all tools, or "".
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

// refusedByPythonIndex says what PyPI would refuse of the files of the built-in rules.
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
	_ = project.ParseTOML([]byte(t.text("pyproject.toml")), &file) // the rule has read it
	if slices.ContainsFunc(stringsIn([]any{file.Project["dependencies"], file.Project["optional-dependencies"]}), urlDependency.MatchString) {
		found = append(found, Finding{Text: "PyPI refuses a dependency on a URL, which pyproject.toml has", Advice: "depend on a released version"})
	}
	if t.rules.Tarball && !t.rules.Chosen {
		found = append(found, Finding{
			Text:     "PyPI refuses the -source.tar.gz, which is no sdist",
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

// inspectWheel says what PyPI would refuse of a wheel.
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

const adviceNewerPython = "old build tools do this; use --debian trixie, or the lock that reprosign build --init describes"

package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/source/gomodules"
	"github.com/reprosign/reprosign/internal/source/lockfile"
)

// Project describes how a Git tree is built. That is set by the tree's optional build file,
// [FileName], and by the built-in rules, which make a source tarball, a Python sdist and
// wheel, or Go programs without any configuration. The publisher and each rebuilder derive
// the Project from the tree independently.
type Project struct {
	// Subdirectory is the path of the project in the repository, or empty for its top.
	Subdirectory string
	// FullHistory is true if the build sees the files of earlier commits, except in
	// submodules.
	FullHistory bool
	// Image is the container image to build in, as NAME@sha256:DIGEST, or empty.
	Image  string
	Inputs []Input
	// Go is the module for which the build gets a toolchain and the dependencies, or nil.
	// GoPrograms is true if the built-in rule builds its programs.
	Go         *gomodules.Module
	GoPrograms bool
	// GoModules is set in place of Go if the build gets locked Go modules, but brings its
	// own toolchain.
	GoModules *gomodules.Module
	// Locks are the locked dependencies, apart from Go's.
	Locks lockfile.Set

	// name is the project's name as declared in the file namedIn. likelyName is a guess
	// from setup.py, which is used if name is empty.
	name, namedIn, likelyName string

	tagSuffix string // removed from the tag to get the version, such as -final
	isBlank   bool   // the build file exists, but has only white space
	slip      error  // see [Plan.CheckSlips]
	chosen    bool   // the build file has a command, or turns on the tarball or Python
	// tarball is true if the built-in rule makes a source tarball.
	tarball bool
	python  *python // nil unless the built-in rule builds it
	// pythonRequires are the build requirements of a Python project, even if a command builds it.
	pythonRequires []string
	// isPython is true for a Python project, even if a command builds it, unless the build
	// file has python: false. The file name NAME-VERSION.tar.gz is then left to the sdist.
	isPython bool
	// The next four fields are the build file's settings of the same names.
	command   string
	outputs   []string
	normalize []string
	checksums string
	// requirements are the Debian packages that the build needs.
	requirements []requirement
}

// Read reads the build file and the project's own metadata, such as pyproject.toml. Apart
// from errors of ctx and tree, every error is the fault of the source.
func Read(ctx context.Context, tree fs.FS, rules Rules) (*Project, error) {
	return ReadIn(ctx, tree, "", rules)
}

// ReadIn is like [Read], but reads the project in subdirectory of top. An empty
// subdirectory means top itself.
func ReadIn(ctx context.Context, top fs.FS, subdirectory string, rules Rules) (*Project, error) {
	metered := &meteredFS{ctx: ctx, tree: top}
	p, err := read(metered, subdirectory, rules)
	if metered.err != nil {
		return nil, fmt.Errorf("finding out how the tree is built: %w", metered.err)
	}
	return p, err
}

// read implements [ReadIn]. It works in three steps: it reads the build file and the lock
// files, finds out which built-in rules apply, and lists the Debian packages that the
// build needs.
func read(top fs.FS, subdirectory string, rules Rules) (*Project, error) {
	tree, err := within(top, subdirectory)
	if err != nil {
		return nil, err
	}
	f, err := readBuildFile(tree)
	if err != nil {
		return nil, err
	}
	p := &Project{
		Subdirectory: subdirectory, Image: f.image, Inputs: f.inputs, name: f.name, namedIn: FileName, chosen: f.choosesBuild(),
		tarball: f.wants(f.tarball), command: f.command, outputs: f.outputs, checksums: f.checksums, normalize: f.normalize,
		FullHistory: f.fullHistory, isBlank: f.isBlank, slip: f.slip, tagSuffix: f.tagSuffix,
	}
	if err := f.resolveLocks(subdirectory); err != nil {
		return nil, err
	}
	if p.Locks, err = lockfile.Read(top, f.locks); err != nil {
		return nil, adviseOnCrates(err, top)
	}
	if rules == 2 { // these releases were built without npm_config_allow_remote
		p.Locks.RefuseRemoteNPM = true
	}
	if err := p.addPython(tree, f); err != nil {
		return nil, err
	}
	if err := p.addGo(top, f); err != nil {
		return nil, err
	}
	if err := p.addGoLocks(top, f); err != nil {
		return nil, err
	}
	if !p.tarball && p.python == nil && !p.GoPrograms && p.command == "" {
		return nil, fmt.Errorf("%s turns off the tarball, and there is nothing else to build; add a command", FileName)
	}
	// Nothing is installed into an image, so such a build needs no packages.
	if p.Image != "" {
		return p, nil
	}
	// git is always installed: the built-in rules use it, and without it a command that
	// runs git describe would silently get no version.
	for _, name := range append(f.packages, "git") {
		p.requirements = append(p.requirements, requirement{name: name})
	}
	if p.normalize != nil {
		p.requirements = append(p.requirements, normalizeRequirements...)
	}
	if p.python != nil {
		p.requirements = append(p.requirements, p.python.requirements(p.command != "")...)
	}
	return p, nil
}

// Name returns the name that the project declares, or else a guess, or "" if there is
// neither.
func (p *Project) Name() string { return cmp.Or(p.name, p.likelyName) }

// wants reports whether the built-in rule with the given setting applies. If the setting is
// absent, the rule applies unless the build file has a command.
func (f buildFile) wants(setting *bool) bool {
	if setting != nil {
		return *setting
	}
	return f.command == ""
}

// setNameIfUnset records name, declared in file, as the project's name, unless it is
// invalid or a name is set already.
func (p *Project) setNameIfUnset(file, name string) {
	if p.name == "" && CheckName(name) == nil {
		p.name = name
		p.namedIn = file
	}
}

// addPython records the name and build requirements of a Python project, even if a command
// builds it. It sets p.python only if the built-in rule for Python applies.
func (p *Project) addPython(tree fs.FS, f buildFile) error {
	if isOff(f.python) {
		return nil
	}
	found, err := readPython(tree)
	switch {
	case err != nil:
		return fmt.Errorf("%w; fix the file, or write python: false in %s", err, FileName)
	// The setting "python" is present, and true, because false was handled above.
	case found == nil && f.python != nil:
		return fmt.Errorf("%s has python: true, but no pyproject.toml, setup.cfg or setup.py describes a package", FileName)
	case found == nil:
		return nil
	}
	p.setNameIfUnset(found.namedIn, found.name)
	p.likelyName = found.likelyName
	p.isPython = true
	p.pythonRequires = found.requires
	if !f.wants(f.python) {
		return nil
	}
	p.python = found
	return p.preparePython()
}

// addGo sets p.Go and p.GoPrograms if the project has a go.mod and is built with Go.
func (p *Project) addGo(top fs.FS, f buildFile) error {
	if isOff(f.golang) {
		return nil
	}
	data, found, err := readFile(top, path.Join(p.Subdirectory, "go.mod"), MaxMetadata)
	switch {
	case err != nil:
		return err
	// Without go.mod, the setting "go" is an error, unless the build file has both a command
	// and a Go checksum file in "locks".
	case !found && f.golang != nil && (f.goLocks == nil || f.command == ""):
		return fmt.Errorf("%s has the setting go, but there is no go.mod beside it", FileName)
	case !found:
		return nil
	}
	withoutMajor, _, _ := module.SplitPathVersion(modfile.ModulePath(data))
	// A name guessed from setup.py takes precedence over the module's name.
	if p.likelyName == "" {
		p.setNameIfUnset("go.mod", path.Base(withoutMajor))
	}
	// A command in an image gets no Go toolchain unless the setting "go" requests one.
	if f.golang == nil && f.command != "" && f.image != "" {
		return nil // the command uses the image's own tools
	}
	// A command replaces the built-in rule for Go. ReadRequirements does not look for
	// programs, so GoPrograms then stays false.
	readModule := gomodules.Read
	if f.command != "" {
		readModule = gomodules.ReadRequirements
	}
	f.goOptions.Dir = p.Subdirectory
	m, err := readModule(top, f.goOptions)
	if err != nil {
		return err
	}
	p.GoPrograms = len(m.Programs) > 0
	if p.GoPrograms || f.command != "" {
		p.Go = m
	}
	return nil
}

var versionPattern = regexp.MustCompile(`\A[A-Za-z0-9][A-Za-z0-9._+~-]{0,99}\z`)

// CheckRelease returns an error if the tree cannot be released under the name source and
// version. The error is a *[packaging.Contradiction] if these are valid, but the project
// declares another name, or is built by the rule for Python and declares another version.
func (p *Project) CheckRelease(source, version string) error {
	if err := CheckName(source); err != nil {
		return fmt.Errorf("source name: %w; write a name into %s", err, FileName)
	}
	if !versionPattern.MatchString(version) {
		return fmt.Errorf("version %.100q cannot be a part of a file name: expected letters, digits and . _ + ~ -", version)
	}
	// Python's tools treat names as equal if their normalized forms are equal.
	sameNormalName := p.isPython && policy.NormalName(source) == policy.NormalName(p.name)
	if p.name != "" && source != p.name && !sameNormalName {
		return &packaging.Contradiction{File: p.namedIn, What: "source", Requested: source, Found: p.name}
	}
	// The built-in rule for Python also requires the name and version of the Python
	// metadata. That name can differ from p.name, which the build file may have set.
	switch py := p.python; {
	case py == nil:
	case py.name != "" && policy.NormalName(source) != policy.NormalName(py.name):
		return &packaging.Contradiction{File: py.namedIn, What: "source", Requested: source, Found: py.name}
	case py.version != "" && !pkgname.SamePythonVersion(version, py.version):
		return &packaging.Contradiction{File: py.namedIn, What: "version", Requested: version, Found: py.version}
	}
	return nil
}

// CheckRecipe returns an error unless a recipe has the tree's image and inputs, and a Go
// toolchain that suits the tree. parameters are the recipe's parameters, and inputs are its
// sources other than the Git packs and the list of the build environment.
func (p *Project) CheckRecipe(parameters map[string]string, inputs []attest.Source) error {
	if image := parameters["image"]; image != p.Image {
		return fmt.Errorf("the request's image is not the image that %s names: %s", FileName, cmp.Or(p.Image, "none"))
	}
	for _, in := range p.Inputs {
		if !slices.ContainsFunc(inputs, in.matches) {
			return fmt.Errorf("the request does not have the input %s with the URL and SHA-256 that %s names", in.Name, FileName)
		}
	}
	for _, s := range inputs {
		if !slices.ContainsFunc(p.Inputs, func(in Input) bool { return in.matches(s) }) {
			return fmt.Errorf("the request has the input %s, which %s does not name", s.Name, FileName)
		}
	}
	switch toolchain := parameters[ParamGo]; {
	case p.Go != nil:
		return p.Go.CheckToolchain(toolchain)
	case toolchain != "":
		return errors.New("the request names a Go toolchain, but the tree is not built with Go")
	}
	return nil
}

// matches reports whether s stands for the input. If the input's URL has a query, the
// publisher may have uploaded the file instead of naming the URL.
func (in Input) matches(s attest.Source) bool {
	isUploaded := len(s.URLs) == 0 && HasQuery(in.URL)
	return s.Name == in.Name && s.SHA256 == in.SHA256 && (isUploaded || slices.Equal(s.URLs, []string{in.URL}))
}

// HasQuery reports whether the URL of a source has a query. A query may hold a token, so
// publishers keep such a URL out of their requests.
func HasQuery(url string) bool { return strings.Contains(url, "?") }

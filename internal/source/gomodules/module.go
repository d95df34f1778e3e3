package gomodules

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// Limits of one module and its workspace.
const (
	MaxFiles    = 16_384   // zip and go.mod files of its dependencies
	MaxBytes    = 8 << 30  // of these together
	MaxSumBytes = 16 << 20 // of its go.sum files together

	maxModBytes = 1 << 20 // of its go.work and go.mod files together; parsing needs far more memory
	maxUses     = 256     // use lines of go.work
)

// Module is a Go module in a source tree, with its workspace if it has one.
type Module struct {
	// Programs are the main packages to build, sorted by directory. A library has none.
	Programs []Program
	// Platforms are the additional platforms from [Options], each as GOOS/GOARCH.
	Platforms []string

	minToolchain   string // the oldest toolchain that satisfies the go line
	namedToolchain string // the toolchain that the source names, if any
	dependencies   []File
}

// Read reads the module whose go.mod is in o.Dir of tree, for a project that has no build
// command of its own, so that reprosign must find the programs to build. If the module has
// no programs, it returns an empty Module. An error is the source's fault, unless tree
// could not be read.
func Read(tree fs.FS, o Options) (*Module, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	moduleFS, err := fs.Sub(tree, path.Clean(o.Dir))
	if err != nil {
		return nil, err
	}
	programs, err := findPrograms(moduleFS, o.Packages)
	if err != nil {
		return nil, err
	}
	if len(programs) == 0 {
		return &Module{}, nil
	}
	m, err := ReadRequirements(tree, o)
	if err != nil {
		return nil, err
	}
	m.Programs = programs
	m.Platforms = o.Platforms
	return m, nil
}

// ReadRequirements is [Read] for a project with a build command of its own. It finds the
// toolchain and, unless they are vendored, the dependencies. It does not look for programs.
func ReadRequirements(tree fs.FS, o Options) (*Module, error) {
	w, err := readWorkspace(tree, path.Clean(o.Dir))
	if err != nil {
		return nil, err
	}
	m := &Module{}
	if err := m.setToolchain(w, o); err != nil {
		return nil, err
	}
	if w.vendored(tree) {
		return m, nil
	}
	if m.dependencies, err = w.dependencies(tree); err != nil {
		return nil, err
	}
	return m, nil
}

// Options holds the settings under "go" in a project's build file, .reprosign.yaml.
type Options struct {
	// Dir is the directory of the build file and of go.mod, or empty for the top of the tree.
	Dir string `yaml:"-"`
	// Packages are directories of main packages, such as ./cmd/hello. If set, they replace
	// the search for programs.
	Packages []string `yaml:"packages"`
	// Platforms lists further platforms to build besides the release's architecture, each as GOOS/GOARCH.
	Platforms []string `yaml:"platforms"`
	// Toolchain overrides the toolchain line of go.mod. It can pin the same version as the
	// go line, whereas the go command removes such a toolchain line.
	Toolchain string `yaml:"toolchain"`
}

var platformPattern = regexp.MustCompile(`^[a-z0-9]{1,16}/[a-z0-9]{1,16}$`)

// maxPlatforms exceeds the number of platforms that Go supports.
const maxPlatforms = 64

// Check validates the options without reading the module.
func (o Options) Check() error {
	if len(o.Packages) > maxPrograms || len(o.Platforms) > maxPlatforms {
		return fmt.Errorf("go: more than %d packages or %d platforms", maxPrograms, maxPlatforms)
	}
	for _, p := range o.Packages {
		if p == "" || !fs.ValidPath(path.Clean(p)) || strings.Contains(p, "...") {
			return fmt.Errorf("go.packages: %q is not a directory of the repository, such as ./cmd/hello", p)
		}
	}
	for _, p := range o.Platforms {
		if !platformPattern.MatchString(p) {
			return fmt.Errorf("go.platforms: %q is not GOOS/GOARCH, such as darwin/arm64; `go tool dist list` prints all", p)
		}
	}
	if o.Toolchain != "" {
		if err := checkRelease(o.Toolchain); err != nil {
			return fmt.Errorf("go.toolchain: %w", err)
		}
	}
	return nil
}

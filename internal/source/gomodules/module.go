package gomodules

import "io/fs"

// Limits of one module.
const (
	MaxFiles    = 16_384   // zip and go.mod files of its dependencies
	MaxBytes    = 8 << 30  // of these together
	MaxSumBytes = 16 << 20 // of its go.sum files together

	maxModBytes = 1 << 20 // of its go.work and go.mod files together; parsed, they take far more
	maxUses     = 256     // use lines of go.work
)

// Module is the Go module at the top of a source tree, with its workspace if it has one.
type Module struct {
	// Programs are the main packages to build, sorted by directory. A library has none.
	Programs []Program
	// Platforms are those that the options add, each as GOOS/GOARCH.
	Platforms []string

	least        string // the oldest toolchain that satisfies the go line
	named        string // the toolchain that the source names, if any
	dependencies []File
}

// Read reads the module whose go.mod is at the top of tree, for the built-in rule. It finds
// the programs, and for a library nothing else. An error is the source's fault, unless tree
// could not be read.
func Read(tree fs.FS, o Options) (*Module, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	programs, err := findPrograms(tree, o.Packages)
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
// toolchain and the dependencies, and no programs.
func ReadRequirements(tree fs.FS, o Options) (*Module, error) {
	w, err := readWorkspace(tree)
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

package gomodules

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// Options are the member go of a build file.
type Options struct {
	// Packages are directories of main packages, such as ./cmd/hello. They replace those that
	// are found.
	Packages []string `yaml:"packages"`
	// Platforms are built besides that of the release's architecture, each as GOOS/GOARCH.
	Platforms []string `yaml:"platforms"`
	// Toolchain replaces the toolchain line of go.mod, which cannot repeat the go line.
	Toolchain string `yaml:"toolchain"`
}

var platformPattern = regexp.MustCompile(`^[a-z0-9]{1,16}/[a-z0-9]{1,16}$`)

// maxPlatforms is more than Go has.
const maxPlatforms = 64

// Check refuses options that are wrong for every module.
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

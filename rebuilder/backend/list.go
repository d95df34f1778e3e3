package backend

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/source/lockfile"
)

// This file holds the list of all build back-ends. The rebuilder creates its back-ends from
// the list, and reprosign checks policies and recipes against it. It also reports the
// limitations of a rebuilder's sandbox.

// entry describes one back-end.
type entry struct {
	// build returns the back-end, and whether the configuration enables it. It must return
	// a back-end for the zero Config too, because a back-end's name and its check of
	// recipes do not depend on settings.
	build func(Config) (b Backend, enabled bool)
	// uncheckedByPublisher is set if only rebuilders check its recipes.
	uncheckedByPublisher bool
}

// all lists every back-end, sorted by name.
var all = []entry{
	{build: func(cfg Config) (Backend, bool) {
		return Archlinux(cfg.downloads()), cfg.Environments
	}},
	{build: func(cfg Config) (Backend, bool) {
		return Command(cfg.Fetcher, cfg.executables()), len(cfg.Commands) > 0
	}, uncheckedByPublisher: true},
	{build: func(cfg Config) (Backend, bool) { return Debian(cfg.Fetcher), cfg.Debian.Enabled }},
	{build: func(cfg Config) (Backend, bool) { return Git(cfg.downloads()), cfg.Environments }},
	{build: func(cfg Config) (Backend, bool) {
		g := cfg.Golang
		return Golang(GolangConfig{Go: g.Go, Proxy: g.Proxy, SumDB: g.SumDB, Cache: g.Cache}), g.Go != ""
	}},
}

// Names returns the sorted names of the back-ends, as recipes and policies spell them.
func Names() []string {
	var names []string
	for _, e := range all {
		b, _ := e.build(Config{})
		names = append(names, b.Name())
	}
	return names
}

// CheckRecipe validates the recipe of r for a publisher, so that it does not submit a request
// that the rebuilders would reject. Check skips the back-end's own checks if only
// rebuilders can run them, or if this version does not know the back-end, since the
// rebuilders may be newer.
func CheckRecipe(r attest.Request) error {
	if _, err := derive.Asked(r.Recipe); err != nil {
		return err
	}
	r.Recipe = derive.Strip(r.Recipe) // back-ends do not see which derived values are requested
	for _, e := range all {
		if b, _ := e.build(Config{}); b.Name() == r.Recipe.Backend && !e.uncheckedByPublisher {
			return b.Check(JobOf(r))
		}
	}
	return nil
}

// Config holds the settings and dependencies from which a rebuilder creates its back-ends.
type Config struct {
	settings.Backends

	// Fetcher downloads sources.
	Fetcher Fetcher
	// Environments is true if the rebuilder installs build environments.
	Environments bool
	// GoDir is the directory that caches Go toolchains and the files from lock files
	// between builds. If it is empty, nothing is cached.
	GoDir string
}

// Enabled returns the back-ends that the rebuilder builds with. It fails if there is none, or if
// a setting is invalid.
func (cfg Config) Enabled() ([]Backend, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	var backends []Backend
	for _, e := range all {
		if b, enabled := e.build(cfg); enabled {
			backends = append(backends, b)
		}
	}
	if backends == nil {
		return nil, errors.New("no back-end is configured: set debian.enabled, golang.go or packages.dir, or add a [[command]]")
	}
	return backends, nil
}

// DefaultSettings returns the settings that apply where an operator gives none. They enable no back-end.
func DefaultSettings() settings.Backends {
	var s settings.Backends
	s.Golang.Proxy = "https://proxy.golang.org"
	s.Golang.SumDB = "sum.golang.org"
	return s
}

// check refuses settings that a back-end would notice only at its first build.
func (cfg Config) check() error {
	if err := lockfile.Mirrors(cfg.Mirrors).Check(); err != nil {
		return fmt.Errorf("table mirrors: %w", err)
	}
	executables := cfg.executables()
	seen := map[string]bool{}
	for _, c := range cfg.Commands {
		if seen[c.Name] || c.Name == "" {
			return fmt.Errorf("command %q: each command requires a unique name", c.Name)
		}
		seen[c.Name] = true
		if err := executables[c.Name].Check(); err != nil {
			return fmt.Errorf("command %q: %w", c.Name, err)
		}
	}
	return nil
}

// downloads returns the configuration for downloading sources and the files from lock
// files.
func (cfg Config) downloads() GitConfig {
	modules := GoDownloads{Proxy: cfg.Golang.Proxy, SumDB: cfg.Golang.SumDB, Dir: cfg.GoDir}
	return GitConfig{Fetcher: cfg.Fetcher, Go: modules, Mirrors: lockfile.Mirrors(cfg.Mirrors)}
}

func (cfg Config) executables() map[string]Executable {
	byName := map[string]Executable{}
	for _, c := range cfg.Commands {
		byName[c.Name] = Executable{Path: c.Path, SHA256: c.SHA256, Network: c.Network}
	}
	return byName
}

package scaffold

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/project"
)

// crate is the part of a Cargo.toml from which the build file for a Rust project is
// generated.
type crate struct {
	Package   cratePackage `toml:"package"`
	Workspace struct {
		Members []string     `toml:"members"`
		Exclude []string     `toml:"exclude"`
		Package cratePackage `toml:"package"`
	} `toml:"workspace"`
	Bin []struct {
		Name     string   `toml:"name"`
		Path     string   `toml:"path"`
		Features []string `toml:"required-features"`
	} `toml:"bin"`
	Dependencies      map[string]any `toml:"dependencies"`
	BuildDependencies map[string]any `toml:"build-dependencies"`
	DevDependencies   map[string]any `toml:"dev-dependencies"`
	// Target has further dependencies, by platform.
	Target map[string]crate `toml:"target"`

	// dir is the directory of the Cargo.toml, or "." at the project's top.
	dir string
}

// cratePackage is the table [package]. Most fields have type any because a value that is
// inherited from the workspace is written as a table, as in version.workspace = true.
type cratePackage struct {
	Name        string `toml:"name"`
	Version     any    `toml:"version"`
	Publish     any    `toml:"publish"`
	RustVersion any    `toml:"rust-version"`
	Description any    `toml:"description"`
	License     any    `toml:"license"`
}

// inherit takes the version, publish, rust-version and license from the workspace's
// package, where p marks them as inherited.
func (p *cratePackage) inherit(from cratePackage) {
	for own, shared := range map[*any]any{&p.Version: from.Version, &p.Publish: from.Publish, &p.RustVersion: from.RustVersion, &p.License: from.License} {
		if _, inherited := (*own).(map[string]any); inherited {
			*own = shared
		}
	}
}

func (c *crate) identity() (name, version string) {
	version, _ = c.Package.Version.(string)
	return c.Package.Name, version
}

// isPublished reports whether the crate seems to be published. A workspace member without a
// description counts as internal, because the public registry would reject it.
func (c *crate) isPublished() bool {
	p := c.Package
	// The key "publish" permits publishing if it is absent, true, or a list of registries.
	allowed := p.Publish == nil || p.Publish == true || len(stringsIn(p.Publish)) > 0
	return allowed && p.Version != nil && (c.dir == "." || p.Description != nil)
}

func (c *crate) hasDependencies() bool {
	return len(c.Dependencies)+len(c.BuildDependencies)+len(c.DevDependencies)+len(c.Target) > 0
}

// requires returns the sorted names of the crate's dependencies, possibly with repetitions.
// It omits dev-dependencies that state no version themselves, since cargo drops unversioned
// ones when it publishes.
func (c *crate) requires() []string {
	var names []string
	add := func(dependencies map[string]any, onlyWithVersion bool) {
		for name, value := range dependencies {
			table, isTable := value.(map[string]any)
			// The key "package" gives the real name of a renamed dependency. A dependency states
			// a version if its value is a plain string, or a table with the key "version".
			if realName, _ := table["package"].(string); !onlyWithVersion || !isTable || table["version"] != nil {
				names = append(names, cmp.Or(realName, name))
			}
		}
	}
	add(c.Dependencies, false)
	add(c.BuildDependencies, false)
	add(c.DevDependencies, true)
	for _, target := range c.Target {
		names = append(names, target.requires()...)
	}
	slices.Sort(names)
	return names
}

// programs returns the names of the [[bin]] entries that need no additional features.
// Without such a section, it returns the package's name if the crate has a main file for
// that program.
func (c *crate) programs(t *tree) []string {
	var names []string
	for _, bin := range c.Bin {
		if len(bin.Features) == 0 && crateName.MatchString(bin.Name) {
			names = append(names, bin.Name)
		}
	}
	main := path.Join(c.dir, "src/bin", c.Package.Name)
	if c.Bin == nil && t.first(path.Join(c.dir, "src/main.rs"), main+".rs", main+"/main.rs") != "" {
		names = append(names, c.Package.Name)
	}
	return names
}

// programsExcept returns the sorted names of the programs that the manifest declares or
// that cargo finds by itself, without those in packed.
func (c *crate) programsExcept(t *tree, packed []string) []string {
	discovered := map[string]string{} // the programs that cargo may find by itself, by the paths of their main files
	discovered[path.Join(c.dir, "src/main.rs")] = c.Package.Name
	for _, file := range t.list(path.Join(c.dir, "src/bin"), "*") {
		name, isFile := strings.CutSuffix(path.Base(file), ".rs")
		if !isFile {
			file += "/main.rs"
		}
		discovered[file] = name
	}
	var all []string
	for _, bin := range c.Bin {
		delete(discovered, path.Join(c.dir, bin.Path))
		all = append(all, bin.Name)
	}
	for file, name := range discovered {
		if t.has(file) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return slices.Contains(packed, name) || !crateName.MatchString(name) })
}

var (
	crateName = regexp.MustCompile(`\A[A-Za-z0-9][\w-]{0,63}\z`)
	cratePath = regexp.MustCompile(`\bpath\s*=\s*"([^"]+)"`)
)

// readCrates returns the packages in the top Cargo.toml and in the members of its
// workspace.
func readCrates(t *tree) ([]*crate, error) {
	top := &crate{dir: "."}
	text := t.text("Cargo.toml")
	if err := project.ParseTOML([]byte(text), top); err != nil {
		return nil, fmt.Errorf("Cargo.toml: %w", err)
	}
	patterns := top.Workspace.Members
	if strings.Contains(text, "[workspace") { // A workspace's path dependencies are members too.
		for _, m := range cratePath.FindAllStringSubmatch(text, -1) {
			patterns = append(patterns, m[1])
		}
	}
	excluded := t.members(top.Workspace.Exclude, "Cargo.toml")
	crates := []*crate{top}
	for _, file := range t.members(patterns, "Cargo.toml") {
		if slices.Contains(excluded, file) {
			continue
		}
		c := &crate{dir: path.Dir(file)}
		if err := project.ParseTOML([]byte(t.text(file)), c); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		crates = append(crates, c)
	}
	for _, c := range crates {
		c.Package.inherit(top.Workspace.Package)
	}
	return slices.DeleteFunc(crates, func(c *crate) bool { return !crateName.MatchString(c.Package.Name) }), nil
}

package scaffold

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/project"
)

// crate is a Cargo.toml.
type crate struct {
	Package   cratePackage `toml:"package"`
	Workspace struct {
		Members []string     `toml:"members"`
		Exclude []string     `toml:"exclude"`
		Package cratePackage `toml:"package"`
	} `toml:"workspace"`
	Bin []struct {
		Name     string   `toml:"name"`
		Features []string `toml:"required-features"`
	} `toml:"bin"`

	dir string
}

// cratePackage has a table in place of each value that is the workspace's.
type cratePackage struct {
	Name        string `toml:"name"`
	Version     any    `toml:"version"`
	Publish     any    `toml:"publish"`
	RustVersion any    `toml:"rust-version"`
	Description any    `toml:"description"`
}

func (p *cratePackage) inherit(from cratePackage) {
	for own, shared := range map[*any]any{&p.Version: from.Version, &p.Publish: from.Publish, &p.RustVersion: from.RustVersion} {
		if _, inherited := (*own).(map[string]any); inherited {
			*own = shared
		}
	}
}

func (c *crate) identity() (name, version string) {
	version, _ = c.Package.Version.(string)
	return c.Package.Name, version
}

// isPublished takes a member without description for an internal one: the public registry would refuse it.
func (c *crate) isPublished() bool {
	p := c.Package
	allowed := p.Publish == nil || p.Publish == true || len(stringsIn(p.Publish)) > 0
	return allowed && p.Version != nil && (c.dir == "." || p.Description != nil)
}

// programs returns those that need no further features.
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

var (
	crateName         = regexp.MustCompile(`\A[A-Za-z0-9][\w-]{0,63}\z`)
	cratePath         = regexp.MustCompile(`\bpath\s*=\s*"([^"]+)"`)
	crateDependencies = regexp.MustCompile(`dependencies(\.|\]\s*[\w"])`)
)

// readCrates returns the packages of the workspace, or the only one.
func readCrates(t *tree) ([]*crate, error) {
	top := &crate{dir: "."}
	text := t.text("Cargo.toml")
	if err := project.ParseTOML([]byte(text), top); err != nil {
		return nil, fmt.Errorf("Cargo.toml: %w", err)
	}
	patterns := top.Workspace.Members
	if strings.Contains(text, "[workspace") { // its dependencies in the tree are members too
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

func passedOverCargo(t *tree) string {
	if !t.has("Cargo.toml") || buildsWheelWith(t, "maturin", "setuptools-rust", "setuptools_rust") {
		return ""
	}
	return "Cargo.toml is passed over: no program is compiled, and a registry takes only a .crate"
}

func draftCargo(t *tree) (*draft, error) {
	if err := t.checkNoMember("Cargo.toml", "Cargo.lock"); err != nil {
		return nil, err
	}
	all, err := readCrates(t)
	crates := slices.DeleteFunc(slices.Clone(all), func(c *crate) bool { return !c.isPublished() && (c.programs(t) == nil || c.Package.Name == "xtask") })
	if len(crates) == 0 {
		return nil, err
	}
	d := &draft{kind: "Cargo"}
	d.install("cargo (>= 1.85) | cargo-web") // Debian 12 has its newer Rust under the second name
	crates = releasedTogether(t, d, crates)
	d.name = crates[0].Package.Name
	var locked string
	if t.has("Cargo.lock") || slices.ContainsFunc(all, func(c *crate) bool { return crateDependencies.MatchString(t.code(path.Join(c.dir, "Cargo.toml"))) }) {
		d.locks = []string{"Cargo.lock"}
		locked = " --locked"
		if !t.has("Cargo.lock") {
			d.requireLock("Cargo.lock", "cargo generate-lockfile")
		}
	}
	d.packageCrates(crates, all, locked)
	for i, c := range crates {
		if programs := c.programs(t); programs != nil && (i == 0 || c.isPublished()) {
			d.buildCrate(t, c, programs, locked)
		}
	}
	return d, nil
}

func (d *draft) packageCrates(released, all []*crate, locked string) {
	for _, c := range released {
		if c.isPublished() {
			d.outputs = append(d.outputs, "target/package/"+c.Package.Name+"-$REPROSIGN_VERSION.crate")
		}
	}
	var chosen []string
	for _, c := range all {
		if c.isPublished() {
			chosen = append(chosen, "-p "+c.Package.Name)
		}
	}
	switch line := "cargo package --no-verify" + locked + " " + strings.Join(chosen, " "); {
	case d.outputs == nil:
	case len(chosen) == 1:
		d.run(line)
	default:
		d.run("# Before version 1.90, cargo requires -Z for crates that depend on one another.",
			"RUSTC_BOOTSTRAP=1 "+line+" --registry crates-io -Zpackage-workspace")
	}
}

// crateTools are for the common crates that link a library of the system.
var crateTools = []tool{
	{`"pkg-config"`, "pkgconf"},
	{`"openssl-sys"`, "libssl-dev"},
	{`"libdbus-sys"`, "libdbus-1-dev"},
	{`"libudev-sys"`, "libudev-dev"},
	{`"alsa-sys"`, "libasound2-dev"},
	{`"clang-sys"`, "libclang-dev"},
	{`"cmake"`, "cmake g++ make"},
	{`jemalloc-sys"|"openssl-src"`, "make"},
}

func (d *draft) buildCrate(t *tree, c *crate, programs []string, locked string) {
	name := c.Package.Name
	d.installTools(crateTools, t.text("Cargo.lock"))
	var files []string
	for _, program := range programs {
		files = append(files, "target/release/"+program)
	}
	for _, pattern := range []string{"README*", "*LICEN[CS]E*", "COPYING*"} {
		files = append(files, slices.DeleteFunc(t.list(".", pattern), func(file string) bool { return !t.has(file) })...)
	}
	// The version is cargo's, so that the output does not match if the tag has another.
	d.run("cargo build --release"+locked+" -p "+name,
		fmt.Sprintf(`top=%s-v$(cargo pkgid -p %[1]s | sed 's/.*[#@]//')-$(rustc --print host-tuple)`, name),
		`mkdir "target/$top"`, "cp -- "+words.Shell(files...)+` "target/$top"`, `tar -czf "target/$top.tar.gz" -C target "$top"`)
	d.releaseArchive("target/" + name + "-v$REPROSIGN_VERSION-*.tar.gz")
	d.notef("%s is compiled only for Linux on the rebuilders' architecture; compare the name and the files of its archive with your last release", name)
	if version, ok := c.Package.RustVersion.(string); ok {
		d.notef("%s requires Rust %s; if Debian's is older, replace packages by an image", name, version)
	}
}

package scaffold

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// describeIgnoredCargo returns a sentence about what the release of a Rust project lacks
// without a build file, or "" if t is no such project or builds its Rust code as part of a
// Python wheel.
func describeIgnoredCargo(t *tree) string {
	if !t.has("Cargo.toml") || buildsWheelWith(t, "maturin", "setuptools-rust", "setuptools_rust") {
		return ""
	}
	return "Cargo.toml is ignored: no program is compiled, and there is no .crate file to upload to a registry"
}

// vendoredCrates matches the setting that cargo vendor prints. A project with that setting needs no download.
var vendoredCrates = regexp.MustCompile(`(?m)^\s*replace-with\s*=\s*["']vendored-sources["']`)

// draftCargo is the template for Rust projects. It drafts a build file that makes the
// .crate files of the crates that seem to be published in a registry, and archives of their
// programs. It returns nil if there is nothing to release.
func draftCargo(t *tree) (*draft, error) {
	// Refuse a subdirectory that belongs to a workspace at the top of the tree.
	if err := t.checkNoMember("Cargo.toml", cargoLock); err != nil {
		return nil, err
	}
	all, err := readCrates(t)
	// Keep the crates that are published or have programs. By convention, an unpublished
	// xtask is the project's own build tool.
	crates := slices.DeleteFunc(slices.Clone(all), func(c *crate) bool { return !c.isPublished() && (c.programs(t) == nil || c.Package.Name == "xtask") })
	// This also covers an error of readCrates, which returns no crates with it.
	if len(crates) == 0 {
		return nil, err
	}
	d := &draft{kind: "Cargo"}
	d.install("cargo (>= 1.85) | cargo-web") // Debian 12 has its newer Rust under the second name
	crates = releasedTogether(t, d, crates)
	d.name = crates[0].Package.Name
	var lockedFlag string
	if t.has(cargoLock) || slices.ContainsFunc(all, (*crate).hasDependencies) {
		lockedFlag = " --locked"
	}
	// Unless the dependencies are vendored, rebuilders download them from the lock file.
	if lockedFlag != "" && !vendoredCrates.MatchString(t.code(".cargo/config.toml", ".cargo/config")) {
		d.locks = []string{cargoLock}
	}
	d.packageCrates(crates, all, lockedFlag)
	for i, c := range crates {
		var programs []string
		// Build the programs of the main crate, which comes first, and of the published
		// crates.
		if i == 0 || c.isPublished() {
			programs = c.programs(t)
		}
		if programs != nil {
			d.buildCrate(t, c, programs, lockedFlag)
		}
		if others := c.programsExcept(t, programs); len(others) > 0 {
			d.omitf("left out: these programs of %s: %s; if you ship them, add them to command", c.Package.Name, words.And(others))
		}
	}
	return d, nil
}

// packageInOrder is a shell loop that packages crates in dependency order. %s stands for
// their names. cargo's own way to package a workspace does not work with vendored
// dependencies.
const packageInOrder = `# Each crate must find the earlier ones, as if they were published.
mkdir -p target/vendor
[ ! -d "$CARGO_HOME/vendor" ] || cp -R "$CARGO_HOME/vendor" target
for crate in %s; do
  cargo package --no-verify --locked -p "$crate" \
    --config 'source.crates-io.replace-with="own"' --config 'source.own.directory="target/vendor"'
  file=$(echo target/package/"$crate"-[0-9]*.crate)
  tar -xf "$file" -C target/vendor
  printf '{"files":{},"package":"%%.64s"}' "$(sha256sum "$file")" >"target/vendor/$(basename "$file" .crate)/.cargo-checksum.json"
done`

// packageCrates adds the commands that make a .crate file of each published crate in
// released. all holds every crate of the workspace. If a crate depends on another published
// crate of the workspace, that dependency is packaged first, but becomes an output only if
// it is in released too. lockedFlag is " --locked" or empty.
func (d *draft) packageCrates(released, all []*crate, lockedFlag string) {
	unvisited := map[string]*crate{}
	for _, c := range all {
		if c.isPublished() {
			unvisited[c.Package.Name] = c
		}
	}
	var order []string
	var visit func(name string)
	visit = func(name string) {
		c := unvisited[name]
		if c == nil {
			return
		}
		delete(unvisited, name)
		for _, required := range c.requires() {
			visit(required)
		}
		order = append(order, name)
		if slices.Contains(released, c) {
			d.outputs = append(d.outputs, "target/package/"+name+"-$REPROSIGN_VERSION.crate")
		} else {
			d.notef("the crates' Cargo.lock has the checksum of %s as built from this commit; if that crate was published from another commit, cargo install --locked fails", name)
		}
	}
	for _, c := range released {
		visit(c.Package.Name)
	}
	if len(order) == 1 {
		d.addCommands("cargo package --no-verify" + lockedFlag + " -p " + order[0])
	} else if order != nil {
		if lockedFlag == "" {
			d.addCommands("cargo generate-lockfile")
		}
		d.addCommands(fmt.Sprintf(packageInOrder, strings.Join(order, " ")))
	}
}

// crateTools maps common crates to the system packages that they need. The patterns are
// regular expressions for the crates' quoted names in Cargo.lock.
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

// buildCrate adds the commands that compile c and pack programs into a tarball, and that
// install them if the project needs debs or rpms.
func (d *draft) buildCrate(t *tree, c *crate, programs []string, lockedFlag string) {
	name := c.Package.Name
	d.installTools(crateTools, t.text(cargoLock))
	var files []string
	for _, program := range programs {
		files = append(files, "target/release/"+program)
	}
	// The archive is named after cargo's version, so that the output pattern does not match
	// if the tag has another version.
	d.addCommands("cargo build --release"+lockedFlag+" -p "+name,
		fmt.Sprintf(`top=%s-v$(cargo pkgid -p %[1]s | sed 's/.*[#@]//')-$(rustc --print host-tuple)`, name),
		`mkdir "target/$top"`, "cp -- "+words.Shell(slices.Concat(files, topDocuments(t))...)+` "target/$top"`, `tar -czf "target/$top.tar.gz" -C target "$top"`)
	d.releaseArchive("target/" + name + "-v$REPROSIGN_VERSION-*.tar.gz")
	if t.needsPackages() {
		d.addCommands("install -D -t " + installRoot + "/usr/bin " + words.Shell(files...))
	}
	// All programs of a workspace go into one package, which the first crate with programs describes.
	if t.needsPackages() && d.payload == nil {
		description, _ := c.Package.Description.(string)
		license, _ := c.Package.License.(string)
		d.packInstallRoot(t, description, license)
	}
	d.notef("%s is compiled only for Linux on the rebuilders' architecture; compare the name and the files of its archive with your last release", name)
	if version, ok := c.Package.RustVersion.(string); ok {
		d.notef("%s requires Rust %s; if Debian's is older, replace packages by an image", name, version)
	}
}

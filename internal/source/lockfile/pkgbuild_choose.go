package lockfile

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// tool is a program that downloads what a lock file lists.
type tool struct {
	name     string
	packages []string // the Arch Linux packages that provide it
	files    []string // file names that mark a project of this tool
	vendored string   // a file name that shows that dependencies are vendored; empty for npm
	// These patterns match commands in a PKGBUILD. runs matches those that use the
	// project's dependencies, ignoresVendored those that download them even if they are
	// vendored, and requiresLock those that cannot work without a lock file.
	runs, ignoresVendored, requiresLock *regexp.Regexp
}

var tools = []tool{
	{
		name: "cargo", packages: []string{"rust", "rustup", "cargo"}, files: []string{cargoLock}, vendored: cargoVendored,
		runs:            regexp.MustCompile(`\bcargo +(fetch|c?build|install)\b`),
		ignoresVendored: regexp.MustCompile(`\bcargo +fetch\b`),
		requiresLock:    regexp.MustCompile(`\bcargo +fetch\b`),
	},
	{
		name: "go", packages: []string{"go", "gcc-go"}, files: []string{goMod}, vendored: goVendored,
		runs:            regexp.MustCompile(`\bgo +(mod|build|install)\b`),
		ignoresVendored: regexp.MustCompile(`\bgo +mod +(download|vendor|tidy)\b|-mod=(readonly|mod)\b`),
		requiresLock:    regexp.MustCompile(`\bgo +mod +download\b`),
	},
	{
		name: "npm", packages: []string{"npm"}, files: []string{npmLock, npmShrinkwrap},
		runs:         regexp.MustCompile(`(?m)\bnpm +(ci\b|clean-install\b|install *$)`),
		requiresLock: regexp.MustCompile(`\bnpm +(ci|clean-install)\b`),
	},
}

// Lock files in these directories are ignored. They belong to tests and examples, or to
// bundled third-party code.
var (
	testDirs       = []string{"bench", "benches", "benchmarks", "example", "examples", "fixtures", "fuzz", "test", "testdata", "tests", "testsuite"}
	thirdPartyDirs = []string{"node_modules", "third_party", "vendor"}
)

var shellComment = regexp.MustCompile(`(?m)(^|[ \t])#.*`)

// PKGBUILD describes the build of an Arch Linux package, as far as the publisher knows it
// without running it. The build has no network, so [Sources.Choose] guesses from this
// description which lock files list the dependencies to download in advance.
type PKGBUILD struct {
	// PKGBUILD is the text of the package's build script.
	PKGBUILD  string
	Installed []string // names of the packages in the build environment
}

// Needed reports whether the build installs or runs cargo, go or npm. If not, no source has
// to be searched for lock files.
func (b PKGBUILD) Needed() bool { return slices.ContainsFunc(tools, b.hasTool) }

func (b PKGBUILD) hasTool(t tool) bool {
	installed := slices.ContainsFunc(t.packages, func(name string) bool { return slices.Contains(b.Installed, name) })
	return installed || b.matches(t.runs)
}

// commands returns the PKGBUILD without its comments.
func (b PKGBUILD) commands() string { return shellComment.ReplaceAllString(b.PKGBUILD, "") }

func (b PKGBUILD) matches(pattern *regexp.Regexp) bool { return pattern.MatchString(b.commands()) }

// Choice is the result of [Sources.Choose].
type Choice struct {
	// Names are the lock files for the recipe, each as SOURCE/PATH.
	Names []string
	// LeftOut has an error for each lock file that cannot be used, but that the build may
	// not need.
	LeftOut []error
}

// Choose returns the lock files that the build probably uses. It fails only if the PKGBUILD
// seems to run a tool that needs dependencies, and these are neither vendored nor listed in
// a usable lock file.
func (s *Sources) Choose(b PKGBUILD) (Choice, error) {
	var c Choice
	for _, t := range tools {
		if !b.hasTool(t) {
			continue
		}
		if err := s.chooseFor(t, b, &c); err != nil {
			return Choice{}, err
		}
	}
	return c, nil
}

// chooseFor adds the usable lock files of the tool t to c.Names, and the errors of the
// others to c.LeftOut. It adds nothing if the dependencies are vendored, which means that
// the sources contain them, unless the PKGBUILD has a command that downloads them anyway.
func (s *Sources) chooseFor(t tool, b PKGBUILD, c *Choice) error {
	candidates := s.candidates(t, b)
	vendored := s.hasVendored(t, candidates)
	if vendored && !b.matches(t.ignoresVendored) {
		return nil
	}
	var faults []error
	for _, name := range candidates {
		if err := s.addTo(c, name); err != nil {
			faults = append(faults, err)
		}
	}
	switch {
	case vendored:
		faults = slices.DeleteFunc(faults, isForeignCrate) // The build has these crates.
	// The build cannot work without a lock file, and there is none.
	case candidates == nil && b.matches(t.requiresLock):
		return fmt.Errorf("the PKGBUILD uses %s to download dependencies, but no source has a %s; add one to the sources", t.name, lockOf(t.files[0]))
	// The build runs the tool, and every lock file is unusable.
	case faults != nil && len(faults) == len(candidates) && b.matches(t.runs):
		if isForeignCrate(faults[0]) {
			return fmt.Errorf("%w: %s", faults[0], vendorAdvice)
		}
		return fmt.Errorf("the PKGBUILD runs %s, but its dependencies are not locked: %w", t.name, faults[0])
	}
	c.LeftOut = append(c.LeftOut, faults...)
	return nil
}

// vendorAdvice describes a fix that needs no change to the PKGBUILD's functions. makepkg
// unpacks the archive above the other sources, and cargo reads the configuration in every
// directory above a project.
const vendorAdvice = "the packager runs `cargo vendor --locked cargo-vendor >cargo-vendor.toml && " +
	"tar -czf cargo-vendor.tar.gz --transform 's,^cargo-vendor.toml$,.cargo/config.toml,' cargo-vendor cargo-vendor.toml` " +
	"beside that Cargo.lock, adds cargo-vendor.tar.gz to the sources of the PKGBUILD, and builds the package again"

// isForeignCrate reports whether err is about a crate from Git or a registry other than
// crates.io, which rebuilders do not download.
func isForeignCrate(err error) bool { return errors.Is(err, ErrForeignCrate) }

// addTo adds the lock file name to c, unless it lists no packages. It fails if rebuilders
// could not read the file together with those already in c.
func (s *Sources) addTo(c *Choice, name string) error {
	names := append(slices.Clone(c.Names), name)
	if err := CheckNames(names); err != nil {
		return fmt.Errorf("%.250q: %w", name, err)
	}
	alone, err := s.Read([]string{name})
	// A valid lock file that lists nothing is left out without an error.
	if err != nil || alone.Go == nil && alone.Packages.Empty() {
		return err
	}
	if _, err := s.Read(names); err != nil {
		return err
	}
	c.Names = names
	return nil
}

// lockOf returns the path of the lock file that belongs to name: the go.sum next to a
// go.mod, and otherwise name itself. It does not check that the file exists.
func lockOf(name string) string {
	if path.Base(name) == goMod {
		return path.Join(path.Dir(name), goSum)
	}
	return name
}

// directories returns the directories between the top of a file's source and the file.
func (s *Sources) directories(name string) []string {
	parts := strings.Split(strings.TrimPrefix(name, s.tops[SourceOf(name)]+"/"), "/")
	return parts[:len(parts)-1]
}

func containsAny(directories, names []string) bool {
	return slices.ContainsFunc(directories, func(d string) bool { return slices.Contains(names, d) })
}

// hasVendored reports whether the sources seem to contain vendored dependencies for t. For
// Go, it checks the vendor directory beside the first candidate, if there is one. Otherwise a
// file named t.vendored anywhere outside testDirs counts, because cargo's configuration can
// name any directory.
func (s *Sources) hasVendored(t tool, candidates []string) bool {
	if t.vendored == goVendored && candidates != nil {
		_, found := s.files[path.Join(path.Dir(candidates[0]), "vendor", goVendored)]
		return found
	}
	for name := range s.files {
		if path.Base(name) == t.vendored && !containsAny(s.directories(name), testDirs) {
			return true
		}
	}
	return false
}

// candidates returns the lock files of t that are nearest to the top of each source,
// followed by deeper ones whose directory name occurs in the PKGBUILD. It ignores those in
// testDirs and thirdPartyDirs.
func (s *Sources) candidates(t tool, b PKGBUILD) []string {
	var all []string
	nearest := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		directories := s.directories(name)
		if !slices.Contains(t.files, path.Base(name)) || containsAny(directories, testDirs) || containsAny(directories, thirdPartyDirs) {
			continue
		}
		all = append(all, name)
		if depth, known := nearest[SourceOf(name)]; !known || len(directories) < depth {
			nearest[SourceOf(name)] = len(directories)
		}
	}
	mentioned := map[string]bool{}
	for word := range strings.FieldsFuncSeq(b.commands(), func(r rune) bool { return strings.ContainsRune(" \t\n/\"'=;()", r) }) {
		mentioned[word] = true
	}
	var first, further []string
	for _, name := range all {
		switch {
		case len(s.directories(name)) == nearest[SourceOf(name)]:
			first = append(first, lockOf(name))
		case mentioned[path.Base(path.Dir(name))]:
			further = append(further, lockOf(name))
		}
	}
	return append(first, further...)
}

package installed

import (
	"cmp"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/format/purl"
)

// Select returns the packages that args name, each once, or all packages if args is empty.
// An argument is NAME[:ARCH][=VERSION], a package URL, or a path with a slash. NAME may be
// a shell pattern, or name a source. If an argument matches nothing, the error is
// [failure.Usage]. warn is called if parts of a package URL could not be checked.
func (s System) Select(args []string, warn func(format string, args ...any)) ([]Package, error) {
	if len(args) == 0 {
		return s.Packages, nil
	}
	selected := map[Package]bool{}
	for _, arg := range args {
		var found []Package
		var err error
		switch {
		case purl.Is(arg) && strings.Contains(arg, "/"): // a package may be called pkg
			found, err = s.ofURL(arg, warn)
		case strings.Contains(arg, "/"):
			found, err = s.owners(arg)
		default:
			found, err = s.named(arg, parseName(arg))
		}
		if err != nil {
			return nil, err
		}
		for _, p := range found {
			selected[p] = true
		}
	}
	return s.where(func(p Package) bool { return selected[p] }), nil
}

func (s System) where(keep func(Package) bool) []Package {
	return slices.DeleteFunc(slices.Clone(s.Packages), func(p Package) bool { return !keep(p) })
}

// selector selects packages. An empty field matches any value.
type selector struct{ name, source, architecture, version, kind string }

func parseName(arg string) (sel selector) {
	sel.name, sel.version, _ = strings.Cut(arg, "=")
	sel.name, sel.architecture, _ = strings.Cut(sel.name, ":")
	return sel
}

func (s selector) matches(p Package) bool {
	matches := func(pattern, name string) bool {
		ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(name)) // a malformed pattern matches nothing
		return ok || pattern == ""
	}
	// Each field must be empty or match. A package without a source is its own source, and
	// the version may be given as in the database or as in the file name.
	return matches(s.name, p.Name) && matches(s.source, cmp.Or(p.source, p.Name)) &&
		slices.Contains([]string{"", packaging.Architecture(p.Architecture)}, packaging.Architecture(s.architecture)) &&
		slices.Contains([]string{"", p.Version, p.fileVersion}, s.version) && slices.Contains([]string{"", p.kind}, s.kind)
}

// named returns the packages that match sel. If sel has no source and no package has its
// name, named treats the name as a source's name. arg is the user's argument, for errors.
func (s System) named(arg string, sel selector) ([]Package, error) {
	if sel.name == "" && sel.source == "" {
		return nil, failure.Usagef("%q contains no package name", arg)
	}
	if sel.source == "" && !slices.ContainsFunc(s.Packages, selector{name: sel.name}.matches) {
		sel.source = sel.name
		sel.name = ""
	}
	if found := s.where(sel.matches); len(found) > 0 {
		return found, nil
	}
	err := failure.Usagef("%s is not installed", arg)
	if others := s.where(selector{name: sel.name, source: sel.source}.matches); len(others) > 0 {
		return nil, failure.Advise(err, "installed is %s %s %s", others[0].Name, others[0].Version, others[0].Architecture)
	}
	return nil, adviseOnFile(err, arg)
}

func adviseOnFile(err error, arg string) error {
	if _, ok := packaging.ParseFileName(filepath.Base(arg)); ok {
		return failure.Advise(err, "a package file is looked up by its content with reprosign status, and verified with reprosign verify")
	}
	return failure.Advise(err, "name an installed package, or pass the path of a file that it has installed")
}

// ofURL returns the packages that arg, a package URL such as pkg:deb/debian/hello@2.10-3,
// names. It fails if the URL is for another distribution than the system's.
func (s System) ofURL(arg string, warn func(format string, args ...any)) ([]Package, error) {
	u, err := purl.Parse(arg)
	if err != nil {
		return nil, failure.Usagef("%s: %w", arg, err)
	}
	// Package managers do not record where a package comes from, so assume that it is from
	// the system's distribution.
	fields := s.osRelease()
	system := purl.Archive{Archive: policy.Archive{Name: fields["ID"]}, Codename: fields["VERSION_CODENAME"], Version: fields["VERSION_ID"]}
	// The system records no repository URL, so Check would reject a package URL that names
	// one. Check without it; a repository in u only causes the warning below.
	withoutRepository := u
	withoutRepository.Repository = ""
	switch doubt, err := withoutRepository.Check(system); {
	// A mismatch is an error only if the system names its distribution. If the comparison
	// is incomplete for any reason, warn.
	case err != nil && system.Name != "":
		return nil, failure.Advise(failure.Usagef("%v is not a package of this system, which is %s", u, cmp.Or(fields["PRETTY_NAME"], system.Name)),
			"to look for a package of any vendor, pass only its name")
	case doubt != "" || system.Name == "" || u.Repository != "":
		warn("%v: it is not known where the installed package comes from", u)
	}
	sel := selector{name: u.Name, source: u.Source, architecture: u.Arch, version: u.Version, kind: u.Kind()}
	// arch=source names a source package, so select all packages that were built from it.
	if u.Arch == purl.ArchSource {
		sel.name = ""
		sel.source = u.Name
		sel.architecture = ""
	}
	return s.named(arg, sel)
}

// osRelease returns the fields of the system's os-release(5), or none.
func (s System) osRelease() map[string]string {
	if s.root == "" {
		return nil
	}
	for _, file := range []string{"/etc/os-release", "/usr/lib/os-release"} {
		if fields, err := osfile.ReadOSRelease(filepath.Join(s.root, s.resolve(file))); err == nil {
			return fields
		}
	}
	return nil
}

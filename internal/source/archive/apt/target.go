package apt

import (
	"bytes"
	"cmp"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// IsBuildInfo reports whether a path names a .buildinfo.
func IsBuildInfo(path string) bool { return strings.EqualFold(filepath.Ext(path), ".buildinfo") }

// CompleteTarget fills in t from arg, a package URL or the path of a .buildinfo. For a
// package URL, the caller must have set t.Architecture from it, which selects
// architecture-dependent or architecture-independent packages. A .buildinfo is read into
// t.BuildInfo. If t.Machine is empty, it is set to the architecture that arg names, or else
// to this machine's.
func CompleteTarget(t *archive.Target, arg string) error {
	if !purl.Is(arg) {
		return completeFromBuildInfo(t, arg)
	}
	switch arch := packaging.Architecture(t.Architecture); arch {
	case "", purl.ArchSource:
	case packaging.Independent:
		t.Build.Packages = archive.Independent
	default:
		t.Machine = cmp.Or(t.Machine, arch)
		if packaging.Architecture(t.Machine) != arch {
			return failure.Usagef("--arch is %s, but %s names a package for %s", t.Machine, arg, t.Architecture)
		}
		t.Build.Packages = archive.Dependent
	}
	t.Machine = cmp.Or(t.Machine, packaging.Architecture(runtime.GOARCH))
	return nil
}

func completeFromBuildInfo(t *archive.Target, path string) error {
	data, err := userfile.ReadFile(path, MaxBuildInfo)
	if err != nil {
		return err
	}
	info, err := ReadBuildInfo(data)
	if err != nil {
		return failure.Usagef("%s: %w", path, err)
	}
	if t.Build.Packages != "" {
		return failure.Usagef("--build is for a .dsc or a package URL; %s already says what was built", path)
	}
	t.BuildInfo = data
	t.Machine = cmp.Or(t.Machine, info.Architecture)
	return nil
}

// Resolve implements [archive.Catalog]. It finds the source package that t's package URL
// refers to. The URL selects among the archives, and between a source package and a binary
// package of the same name. If Plan would otherwise choose another source, Resolve changes
// the name and version in t. It does not report a package or version that no index lists;
// Plan does.
func (a *Catalog) Resolve(t archive.Target) (archive.Target, error) {
	u := t.URL
	// The target was not given as a package URL.
	if u.Type == "" {
		return t, nil
	}
	fits := map[*index]archive.Fit{}
	var all []archive.Fit
	for _, x := range a.current {
		fits[x] = archive.FitOf(u, x.described())
		all = append(all, fits[x])
	}
	// preferred is the source that Plan would choose from the name and version alone.
	preferred, findErr := a.find(t.Name, t.Version)
	if findErr != nil {
		return t, a.config.Accept(u, all)
	}
	meant := a.sourcesMeant(u)
	// The name and version exist, but the URL's source or architecture contradicts them.
	// Suggest the URL of the source package.
	if len(meant) == 0 {
		corrected := u
		corrected.Name = preferred.name
		corrected.Version = preferred.version
		corrected.Arch = purl.ArchSource
		corrected.Source = ""
		return t, failure.Usagef("%v: the source of this package is %v", u, corrected)
	}
	// Choose the newest source among the archives that fit the URL best.
	best := fits[slices.MinFunc(meant, func(x, y *source) int { return fits[x.list.index].Compare(fits[y.list.index]) }).list.index]
	s := newestOf(slices.DeleteFunc(meant, func(s *source) bool { return fits[s.list.index].Compare(best) > 0 }))
	// If Plan would choose s anyway, t needs no change.
	if err := a.config.Accept(u, []archive.Fit{fits[s.list.index]}); err != nil || s == preferred {
		return t, err
	}
	// Plan takes only a name and a version, so check that these do not lead it to different
	// packages in another archive.
	t.Name = s.name
	t.Version = s.version
	planned, err := a.find(t.Name, t.Version)
	if err == nil && !slices.EqualFunc(a.publishedFrom(planned), a.publishedFrom(s), func(x, y *binary) bool { return x.sha256 == y.sha256 }) {
		err = failure.Usagef("%v means source %s of %s, but the suite takes it from %s, with other packages", u, s, s.list.index, planned.list.index)
	}
	return t, err
}

// sourcesMeant returns the source packages that match the name, version and source of u.
// How it looks up the name depends on u's architecture:
//
//   - "source": only as a source package;
//   - none: as a source package, then as a binary package;
//   - any other: as a binary package, then as a source package.
func (a *Catalog) sourcesMeant(u purl.URL) []*source {
	lookups := []func(string) []*source{a.sourcesOf, a.sourcesNamed}
	switch u.Arch {
	case purl.ArchSource:
		lookups = lookups[1:]
	case "":
		slices.Reverse(lookups)
	}
	isWantedBinary := func(b *binary) bool { return b.version == u.Version && u.Arch != purl.ArchSource }
	for _, lookup := range lookups {
		meant := slices.DeleteFunc(slices.Clone(lookup(u.Name)), func(s *source) bool {
			// Drop a source with another name than the URL requires, and one that has the
			// URL's version neither itself nor in one of its binary packages.
			return u.Source != "" && s.name != u.Source ||
				u.Version != "" && s.version != u.Version && !slices.ContainsFunc(a.publishedFrom(s), isWantedBinary)
		})
		if len(meant) > 0 {
			return meant
		}
	}
	return nil
}

// described returns the description of the archive from the policy and the signed index,
// for matching package URLs.
func (x *index) described() purl.Archive {
	fields, _ := deb822.NewReader(bytes.NewReader(x.text)).Next() // accept has parsed it
	return purl.Archive{
		Archive: x.archive,
		Origin:  fields.Get("Origin"), Suite: fields.Get("Suite"), Codename: fields.Get("Codename"), Version: fields.Get("Version"),
	}
}

package repodir

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/retention"
)

const (
	// keepField is the index's keep setting: how many versions of each package it lists. If
	// it is not set, a new version replaces the old one.
	keepField = indexrecord.KeepField
	keepAll   = "all"
)

// ParseKeep reads how many versions of each package an index for apt or rpm is to list: a number, or "all".
// Pass the result to [Repository.SetField].
func ParseKeep(text string) (deb822.Field, error) {
	if text == keepAll {
		return deb822.Field{Name: keepField, Value: keepAll}, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return deb822.Field{}, fmt.Errorf("%.80q is no number of versions; pass a number such as 5, or all", text)
	}
	return deb822.Field{Name: keepField, Value: strconv.Itoa(n)}, nil
}

// VersionsKept returns how many versions of a package the next index lists for each
// architecture. The next index is the index that r is preparing, with all changes made so
// far.
func (r *Repository) VersionsKept() int {
	return indexrecord.VersionsKept(r.Field(keepField))
}

func (r *Repository) isSameVersion(a, b indexEntry) bool {
	return r.format.CompareVersions(a.version, b.version) == 0
}

// entriesNamed returns the subslice of r.packages with the package name name.
func (r *Repository) entriesNamed(name string) []indexEntry {
	first, _ := slices.BinarySearchFunc(r.packages, name, func(p indexEntry, name string) int { return cmp.Compare(p.name, name) })
	end := first
	for end < len(r.packages) && r.packages[end].name == name {
		end++
	}
	return r.packages[first:end]
}

// replacedBy returns the entries of the next index that adding p would displace. If p is
// already listed, they include its own entry.
func (r *Repository) replacedBy(p indexEntry) []indexEntry {
	keepsOne := r.VersionsKept() == 1
	versions := r.entriesNamed(p.name)
	var isTooOld []bool
	if keepsOne {
		isTooOld = r.findTooOld(versions)
	}
	var old []indexEntry
	for i, listed := range versions {
		// If the keep setting was just lowered to one, drop the older versions too, so that
		// none of them becomes the newest once the replaced file is gone. Files added in
		// this run are left to DropOldVersions, because the run may still remove the
		// version that makes them too old.
		isSurplus := keepsOne && isTooOld[i] && !r.isNew(listed)
		if r.replaces(p, listed) || isSurplus {
			old = append(old, listed)
		}
	}
	return old
}

// replaces reports whether a new file takes the place of a listed file of the same package.
func (r *Repository) replaces(p, listed indexEntry) bool {
	switch {
	case !r.format.ServesAllOf(p.architecture, listed.architecture): // Some machines would lose the package.
		return false
	// The index keeps several versions, so only the same version is replaced.
	case r.VersionsKept() > 1:
		return r.isSameVersion(p, listed)
	case p.architecture == listed.architecture: // The signer decides whether the version may go down.
		return true
	}
	// A package for all architectures replaces one for a single architecture, unless that
	// has a higher version.
	return r.format.CompareVersions(p.version, listed.version) >= 0
}

// Overlap names two listed files of one package that compete on machines of one
// architecture: ForAll is built for all architectures, and ForOne for that architecture.
type Overlap struct {
	ForAll, ForOne string
	Architecture   string // of ForOne
	IsSameVersion  bool
}

// Overlaps returns the overlaps in the next index that involve at least one newly added
// file. Call it after [Repository.DropOldVersions].
func (r *Repository) Overlaps() []Overlap {
	var overlaps []Overlap
	for _, forAll := range r.packages {
		for _, forOne := range r.entriesNamed(forAll.name) {
			// Skip the pair unless forAll is for all architectures and forOne is not.
			if forOne.architecture == forAll.architecture || !r.format.ServesAllOf(forAll.architecture, forOne.architecture) {
				continue
			}
			if r.isNew(forAll) || r.isNew(forOne) {
				overlaps = append(overlaps, Overlap{
					ForAll: path.Base(forAll.file), ForOne: path.Base(forOne.file),
					Architecture: forOne.architecture, IsSameVersion: r.isSameVersion(forAll, forOne),
				})
			}
		}
	}
	return overlaps
}

// A Lookalike is an added file, New, that takes the place of the published file Old, which has
// the same version but other content. Machines that have Old see no reason to upgrade.
type Lookalike struct{ New, Old string }

// Lookalikes returns the lookalikes in the next index, except where the old file is removed.
// An rpm that has only got another signature is none.
func (r *Repository) Lookalikes() []Lookalike {
	var lookalikes []Lookalike
	for _, old := range r.listed {
		if !slices.Contains(r.replaced, old.file) || slices.Contains(r.change.Removed, old.file) {
			continue
		}
		for _, p := range r.entriesNamed(old.name) {
			if r.isNew(p) && r.replaces(p, old) && r.isSameVersion(p, old) && !haveSameHeader(p, old) {
				lookalikes = append(lookalikes, Lookalike{New: path.Base(p.file), Old: path.Base(old.file)})
			}
		}
	}
	return lookalikes
}

// haveSameHeader reports whether a and b are rpms that differ at most in their signatures.
func haveSameHeader(a, b indexEntry) bool {
	pathA, errA := pkgname.ParseRPMPath(a.file)
	pathB, errB := pkgname.ParseRPMPath(b.file)
	return errA == nil && errB == nil && pathA.Header == pathB.Header
}

// isNew reports whether [Repository.Add] has brought a package into the index.
func (r *Repository) isNew(p indexEntry) bool { return slices.Contains(r.entered, p.file) }

// insertEntry removes the entries in old from the next index, and inserts p in sorted
// order.
func (r *Repository) insertEntry(p indexEntry, old []indexEntry) {
	for _, l := range old {
		i, _ := slices.BinarySearchFunc(r.packages, l, compareEntries)
		r.packages = slices.Delete(r.packages, i, i+1)
	}
	i, _ := slices.BinarySearchFunc(r.packages, p, compareEntries)
	r.packages = slices.Insert(r.packages, i, p)
}

// DropOldVersions removes from the next index the versions that package retention does not
// keep. If the index has no keep setting, it removes only newly added packages. Published
// files stay on disk, for clients that have an older index.
//
// Call it after all other changes, because removing a package can make room for an older
// version. It returns the names of the files that were passed to [Repository.Add] but are
// too old to be listed.
func (r *Repository) DropOldVersions() (passedOver []string) {
	var kept []indexEntry
	isTooOld := r.findTooOld(r.packages)
	for i, p := range r.packages {
		if !isTooOld[i] {
			kept = append(kept, p)
			continue
		}
		if slices.Contains(r.given, p.file) {
			passedOver = append(passedOver, path.Base(p.file))
			r.change.Added = slices.DeleteFunc(r.change.Added, func(file string) bool { return file == p.file || file == p.file+".sig" })
		}
	}
	r.packages = kept
	return passedOver
}

// findTooOld reports for each of entries whether it is to leave an index with these entries.
// If the index has no keep setting, only a newly added package can be too old; a listed
// package stays until a new version replaces it.
func (r *Repository) findTooOld(entries []indexEntry) []bool {
	hasSetting := r.Field(keepField) != ""
	isTooOld := make([]bool, len(entries))
	for i, stays := range r.findStaying(entries) {
		isTooOld[i] = !stays && (hasSetting || r.isNew(entries[i]))
	}
	return isTooOld
}

// findStaying returns the result of [retention.Stays] for an index with these entries.
func (r *Repository) findStaying(entries []indexEntry) []bool {
	relationsOf := func(i int) retention.Relations { return r.writer.relations(entries[i]) }
	return retention.Stays(r.format, packagesOf(entries), r.VersionsKept(), relationsOf)
}

// Covers reports whether the next index lists file, or a higher version of its major version.
func (r *Repository) Covers(file PackageFile) bool {
	listed := packagesOf(r.entriesNamed(file.listedName()))
	return retention.Covers(r.format, listed, retention.Package{Name: file.listedName(), Version: file.Version, Architecture: file.Architecture})
}

// listedName returns the package name of p's entry, which differs for a source rpm.
func (p PackageFile) listedName() string {
	if p.Kind == packaging.RPM {
		return pkgname.ListedRPMName(p.Name, p.Architecture)
	}
	return p.Name
}

func packagesOf(entries []indexEntry) []retention.Package {
	packages := make([]retention.Package, len(entries))
	for i, p := range entries {
		packages[i] = retention.Package{Name: p.name, Version: p.version, Architecture: p.architecture}
	}
	return packages
}

// NotReplacedBy returns the entries of listed that would remain after adding files to an
// index that has these entries. They are the packages that would be lost by starting a new
// repository from files alone. fields are applied in order, as by [Repository.SetField].
// files must come from [ReadPackage].
func NotReplacedBy(kind policy.IndexFormat, listed []repoindex.Entry, fields []deb822.Field, files []Package) ([]repoindex.Entry, error) {
	// The repository exists only in memory, so its directory and name do not matter.
	r, err := locate("", kind, "any")
	if err != nil {
		return nil, err
	}
	for _, f := range fields {
		r.SetField(f)
	}
	entries := map[indexEntry]repoindex.Entry{}
	for _, e := range listed {
		p := indexEntry{name: e.Name, version: e.Version, file: e.File}
		if r.format.ManyArchitectures {
			p.architecture = e.Architecture
		}
		entries[p] = e
		r.packages = append(r.packages, p)
	}
	sortEntries(r.packages)
	for _, file := range files {
		r.insertEntry(file.listed, r.replacedBy(file.listed))
	}
	r.DropOldVersions()
	var left []repoindex.Entry
	for _, p := range r.packages {
		if e, wasListed := entries[p]; wasListed {
			left = append(left, e)
		}
	}
	return left, nil
}

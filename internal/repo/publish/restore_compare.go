package publish

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// indexSummary is the part of an index that a restore takes over.
type indexSummary struct {
	fields   deb822.Paragraph
	packages []repoindex.Entry
}

// restoreComparison compares the index that a repository serves with the last signed index.
// A restore (publish --restore) resets the repository to the last signed index. The methods
// find the resulting changes for clients that the user has not requested on the command
// line. They do no I/O.
//
// The "next index" is the index that the restore would publish: the last signed index with
// the changes of the current command.
type restoreComparison struct {
	format *indexformat.Format
	name   string // the name under which clients know the index

	served indexSummary // the directory's index; empty if there is none
	signed indexSummary // the last signed index

	setFields deb822.Paragraph  // the fields that the command sets
	added     []repoindex.Entry // the packages that the command adds; only name, version and architecture are set
	removed   []string          // the files that the command removes
	// withdrawn holds the withdrawals of the files in both indexes, by file digest.
	withdrawn map[attest.Digest]evidencelayout.Withdrawn
}

// fieldChange is a field whose value differs between the served index and the last signed index.
type fieldChange struct{ name, served, signed string }

// changedFields returns the fields that differ, sorted by name.
func (c *restoreComparison) changedFields() []fieldChange {
	var names []string
	for _, f := range slices.Concat(c.served.fields, c.signed.fields) {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	var changes []fieldChange
	for _, name := range slices.Compact(names) {
		change := fieldChange{name, c.fieldValue(c.served.fields, name), c.fieldValue(c.signed.fields, name)}
		if change.served != change.signed {
			changes = append(changes, change)
		}
	}
	return changes
}

// fieldValue returns the value of a field, or its default if fields lacks it.
func (c *restoreComparison) fieldValue(fields deb822.Paragraph, name string) string {
	if fields.Has(name) {
		return fields.Get(name)
	}
	switch name {
	case indexrecord.KeepField:
		return "1"
	case repodir.SuiteField, repodir.CodenameField:
		return c.name
	case repodir.ComponentsField:
		return repodir.MainComponent
	}
	return ""
}

// adoptedFields returns the changed fields that will reach clients, which are those that
// the command does not set itself.
func (c *restoreComparison) adoptedFields() []fieldChange {
	return slices.DeleteFunc(c.changedFields(), func(f fieldChange) bool { return c.setFields.Has(f.name) })
}

// lostVersions returns the served packages that are the highest version for some machines,
// and whose version the next index would drop without a legitimate reason. Legitimate
// reasons are --remove, a rollback, a withdrawal by an admin, and enough higher versions to
// push the package out of the index. One higher version is enough for a withdrawn package.
func (c *restoreComparison) lostVersions() []repoindex.Entry {
	next := byName(c.next())
	mustStay := slices.DeleteFunc(slices.Clone(c.served.packages), func(e repoindex.Entry) bool {
		// No index can list a withdrawn file, so one higher version replaces it, however
		// many versions the index keeps.
		isReplaced := c.isWithdrawn(e) && c.hasHigher(next[e.Name], e)
		return isReplaced || c.isWithdrawnByAdmin(e) || c.isRemoved(e)
	})
	// Of the remaining packages, examine those that the next index lacks. Such a package is
	// lost only if no higher version must stay. It is not lost if the next index has the
	// same version in another entry, has enough higher versions, or has skipped it in a
	// rollback.
	rivals := byName(mustStay)
	var lost []repoindex.Entry
	for _, e := range onlyIn(mustStay, c.next()) {
		isNewest := !c.hasHigher(rivals[e.Name], e)
		if isNewest && !c.hasEqual(next[e.Name], e) && !c.isPushedOut(next[e.Name], e) && !c.isPassedOver(e) {
			lost = append(lost, e)
		}
	}
	return lost
}

// isPushedOut reports whether next has at least as many higher versions of e as the next
// index keeps per package.
func (c *restoreComparison) isPushedOut(next []repoindex.Entry, e repoindex.Entry) bool {
	keep := c.signed.fields.Get(indexrecord.KeepField)
	if c.setFields.Has(indexrecord.KeepField) {
		keep = c.setFields.Get(indexrecord.KeepField)
	}
	higher := map[string]bool{}
	for _, other := range next {
		if c.isHigher(other, e) {
			higher[other.Version] = true
		}
	}
	return len(higher) >= indexrecord.VersionsKept(keep)
}

// isPassedOver reports whether a rollback has skipped e, for example version 2 in a
// rollback from 3 to 1. The admins withdraw only version 3, but the signer accepts version
// 1 only with their permission, so they have approved the loss of version 2.
func (c *restoreComparison) isPassedOver(e repoindex.Entry) bool {
	isBad := func(other repoindex.Entry) bool { return c.isHigher(other, e) && c.isWithdrawnByAdmin(other) }
	isLower := func(other repoindex.Entry) bool {
		return c.competes(other, e) && c.format.CompareVersions(other.Version, e.Version) < 0
	}
	goesBack := slices.ContainsFunc(c.signed.packages, isLower) && !c.hasHigher(c.signed.packages, e)
	return goesBack && slices.ContainsFunc(c.served.packages, isBad)
}

// adoptedPrereleases returns the pre-releases (versions with a ~) that the restore takes
// over, that some machines would install, and that are higher than both the served versions
// and the versions that the command adds.
func (c *restoreComparison) adoptedPrereleases() []repoindex.Entry {
	next := byName(c.next())
	known := byName(slices.Concat(c.served.packages, c.added))
	return slices.DeleteFunc(c.adopted(), func(e repoindex.Entry) bool {
		if !strings.Contains(e.Version, "~") {
			return true
		}
		return c.hasEqual(known[e.Name], e) || c.hasHigher(known[e.Name], e) || c.hasHigher(next[e.Name], e)
	})
}

// adopted returns the packages that the next index takes over from the last signed index.
func (c *restoreComparison) adopted() []repoindex.Entry {
	return slices.DeleteFunc(slices.Clone(c.signed.packages), func(e repoindex.Entry) bool { return c.isWithdrawn(e) || c.isRemoved(e) })
}

// next returns the packages of the next index, before higher versions push lower versions out.
func (c *restoreComparison) next() []repoindex.Entry { return append(c.adopted(), c.added...) }

func (c *restoreComparison) isWithdrawn(e repoindex.Entry) bool {
	_, found := c.withdrawn[e.SHA256]
	return found
}

func (c *restoreComparison) isWithdrawnByAdmin(e repoindex.Entry) bool {
	return c.isWithdrawn(e) && c.withdrawn[e.SHA256].Role == attest.RoleAdmin
}

func (c *restoreComparison) isRemoved(e repoindex.Entry) bool {
	return slices.ContainsFunc(c.removed, func(file string) bool { return filepath.Base(file) == path.Base(e.File) })
}

// competes reports whether other is a version of e's package that is installable on every
// machine that can install e.
func (c *restoreComparison) competes(other, e repoindex.Entry) bool {
	return other.Name == e.Name && c.format.ServesAllOf(other.Architecture, e.Architecture)
}

// isHigher reports whether other competes with e and has a higher version.
func (c *restoreComparison) isHigher(other, e repoindex.Entry) bool {
	return c.competes(other, e) && c.format.CompareVersions(other.Version, e.Version) > 0
}

func (c *restoreComparison) hasHigher(others []repoindex.Entry, e repoindex.Entry) bool {
	return slices.ContainsFunc(others, func(other repoindex.Entry) bool { return c.isHigher(other, e) })
}

func (c *restoreComparison) hasEqual(others []repoindex.Entry, e repoindex.Entry) bool {
	return slices.ContainsFunc(others, func(other repoindex.Entry) bool {
		return c.competes(other, e) && c.format.CompareVersions(other.Version, e.Version) == 0
	})
}

func byName(entries []repoindex.Entry) map[string][]repoindex.Entry {
	groups := map[string][]repoindex.Entry{}
	for _, e := range entries {
		groups[e.Name] = append(groups[e.Name], e)
	}
	return groups
}

// onlyIn returns the elements of entries that are not in others. It compares entries by
// [indexrecord.FileOf], so two entries for the same file differ if, for example, their
// versions or dependencies differ.
func onlyIn(entries, others []repoindex.Entry) []repoindex.Entry {
	isInOthers := make(map[indexrecord.File]bool, len(others))
	for _, e := range others {
		isInOthers[indexrecord.FileOf(e)] = true
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e repoindex.Entry) bool { return isInOthers[indexrecord.FileOf(e)] })
}

package history

import (
	"bytes"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// findPermitted returns the files that the next index may list only with the admins'
// permission. listedAfter holds all files of the next index, and returning holds those that
// the rollback brings back. A [Span] is a file with a period in which the index listed it.
//
// The signer refuses to go below a package's floor, the version that clients got from
// earlier indexes, unless the admins permit it. It compares the next index with the last
// signed index, whether or not that was ever served.
func (c *choice) findPermitted(returning, listedAfter []Span) []Span {
	stays := digestsOf(listedAfter)
	lastSigned := filter(c.signed.Spans, Span.IsListed)
	isInLastSigned := digestsOf(lastSigned)
	leaving := filter(lastSigned, func(s Span) bool { return !stays[s.SHA256] })
	return filter(listedAfter, func(s Span) bool {
		isHigherAndGone := func(other Span) bool { return !stays[other.SHA256] && c.compare(other.File, s.File) > 0 }
		// isBelowEarlier is true if a signed index has listed a higher version that the
		// next index lacks.
		isBelowEarlier := slices.ContainsFunc(c.signed.byPackage[s.Name], isHigherAndGone)
		switch {
		// The file stays listed, but may become the newest version.
		case isInLastSigned[s.SHA256]:
			return c.isExposedBelowFloor(s, leaving, listedAfter)
		case !slices.Contains(returning, s): // The host serves the file, but the last signed index lacks it.
			return isBelowEarlier && c.isHighestOfItsKind(s, listedAfter)
		// The index has never listed the file, and offers it to match another index of the
		// repository. This may be a plain upgrade.
		case c.followers[s.SHA256] && !c.signed.hasEverListed(s.File):
			return isBelowEarlier
		}
		// Any other returning file needs a permission.
		return true
	})
}

// isHighestOfItsKind reports whether no file in spans has a higher version than s for the
// same package, component and architecture.
func (c *choice) isHighestOfItsKind(s Span, spans []Span) bool {
	return !slices.ContainsFunc(spans, func(other Span) bool {
		isSameKind := other.Name == s.Name && other.Component == s.Component && other.Architecture == s.Architecture
		return isSameKind && c.compare(other.File, s.File) > 0
	})
}

// isExposedBelowFloor reports whether s, which stays listed, needs the admins' permission
// because machines will choose it once the higher versions in leaving are gone. It needs
// none if it only takes the place of files of its own architecture, and an admin withdraws
// all higher versions that have left or leave now.
//
// For example, suppose that the index lists 1.0, 1.1 and the bad 1.2. Going back to 1.1
// needs no permission. Going back to 1.0 does, because 1.1 leaves without being withdrawn.
func (c *choice) isExposedBelowFloor(s Span, leaving, listedAfter []Span) bool {
	isHigher := func(other Span) bool { return other.Name == s.Name && c.compare(other.File, s.File) > 0 }
	// isHiddenFor reports whether a version higher than s stays listed for architecture.
	isHiddenFor := func(architecture string) bool {
		return slices.ContainsFunc(listedAfter, func(other Span) bool {
			return isHigher(other) && other.Component == s.Component && other.Architecture == architecture
		})
	}
	// Find the leaving files that have hidden s from some machines, and for whose
	// architecture no higher version stays.
	hidingBefore := filter(leaving, func(other Span) bool {
		return isHigher(other) && c.Format.ShareClients(other.Architecture, s.Architecture) && !isHiddenFor(other.Architecture)
	})
	if len(hidingBefore) == 0 || isHiddenFor(s.Architecture) {
		return false
	}
	// s takes the place of a file of another architecture.
	if slices.ContainsFunc(hidingBefore, func(other Span) bool { return other.Architecture != s.Architecture }) {
		return true
	}
	// Otherwise s needs a permission if any higher version has left, or leaves now, without
	// an admin's withdrawal.
	return slices.ContainsFunc(c.signed.byPackage[s.Name], func(other Span) bool {
		hasLeft := !other.IsListed() || slices.Contains(leaving, other)
		return isHigher(other) && hasLeft && !c.isDropped(other)
	})
}

// isDropped reports whether an admin has withdrawn s, or s belongs to a bad release that
// the rollback withdraws. Such a withdrawal can keep s from counting for the signer's
// floor.
func (c *choice) isDropped(s Span) bool {
	return c.isBad[s.SHA256] || c.Withdrawn[s.SHA256] == WithdrawnByAdmin
}

// Permission returns the statement with which the admins permit the files in permitted,
// which belong to the plan p. It sets only Entries, Replaces and Beside; the caller fills
// in the rest. These lists do not change if the publisher removes the bad files in the
// meantime.
func (h *History) Permission(p *Plan, permitted []File) attest.Rollback {
	var r attest.Rollback
	isEntry := map[attest.Digest]bool{}
	for _, f := range permitted {
		r.Entries = append(r.Entries, f.RollbackEntry)
		isEntry[f.SHA256] = true
	}
	// The statement must name every higher version of the permitted packages that is not
	// itself an entry: under Beside if it stays listed, and otherwise under Replaces.
	stays := digestsOf(p.after)
	for _, s := range h.Spans {
		isLower := func(f File) bool { return f.Name == s.Name && h.compare(f, s.File) < 0 }
		switch {
		case isEntry[s.SHA256] || !slices.ContainsFunc(permitted, isLower):
		case stays[s.SHA256]:
			r.Beside = append(r.Beside, s.SHA256)
		default:
			r.Replaces = append(r.Replaces, s.SHA256)
		}
	}
	slices.SortFunc(r.Entries, func(a, b attest.RollbackEntry) int { return compareDigests(a.SHA256, b.SHA256) })
	r.Replaces = sortDistinct(r.Replaces)
	r.Beside = sortDistinct(r.Beside)
	return r
}

func digestsOf(spans []Span) map[attest.Digest]bool {
	digests := make(map[attest.Digest]bool, len(spans))
	for _, s := range spans {
		digests[s.SHA256] = true
	}
	return digests
}

func compareDigests(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) }

func sortDistinct(digests []attest.Digest) []attest.Digest {
	slices.SortFunc(digests, compareDigests)
	return slices.Compact(digests)
}

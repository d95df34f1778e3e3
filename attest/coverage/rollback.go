package coverage

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// refusalOfVersion returns the reason why p may not be listed in its version, or "" if it
// may. The newest version in a [place] must reach the package's [floor], the minimum that
// earlier indexes set, unless the admins permit a rollback or exempt the file.
//
// earlier is the same file in the last signed index, or nil. r is the comparison of p
// with the floor, and x is the exemption of p's bytes. For a permitted downgrade,
// refusalOfVersion also adds records to e.result.Removed; see
// [evaluation.recordDisplaced].
func (e *evaluation) refusalOfVersion(p, earlier *listedFile, r rank, x exemption) string {
	// A rollback or an active exemption lets the file be below the floor.
	if r.isPermitted {
		e.recordDisplaced(r.displaces)
		return ""
	}
	if x.active {
		return e.refusalOfExemptDowngrade(p, earlier, r)
	}
	// Otherwise the file must not be a replaced file that returns, and must reach the
	// floor.
	x = e.effectiveExemption(p, x)
	if e.isForbiddenReturn(p, earlier, r, x) {
		return "it was listed before and another version replaced it, so it cannot return; publish the old content as a new version" +
			orExempt + e.keepExemptedHint(x, p, earlier)
	}
	return r.downgrade
}

// isForbiddenReturn reports whether another version once replaced p, and nothing permits p
// to be listed again. The floor alone would not stop such a file after an admin has
// withdrawn its successor, or if the log does not know its version.
func (e *evaluation) isForbiddenReturn(p, earlier *listedFile, r rank, x exemption) bool {
	// A file that stays from the last signed index does not return, and a file that was
	// never replaced is not barred.
	if e.mayStay(p, earlier, x) || !e.wasReplaced(p) {
		return false
	}
	// A file whose entry a decision confirms may be listed beside a newer version, because
	// clients install it only on explicit request.
	if !r.isChosen && e.isDecidedAsListed(p) {
		return false
	}
	// The exceptions below do not apply once the file's exemption has ended, unless the
	// policy's KeepExempted lets the file outlast it.
	if e.mustLeave(x) {
		return true
	}
	// The file may return if it was also removed without a replacement, or if it is higher
	// than the version that clients were last offered.
	return !e.wasRemoved(p) && r.noUpgrade
}

// refusalOfExemptDowngrade returns the reason why p's active exemption does not permit its
// version, or "" if it does. If it permits a downgrade, it calls
// [evaluation.recordDisplaced].
//
// An exemption names only bytes, and the publisher chooses the name and version in the
// entry. Unless a decision confirms the entry, the file may be listed below the floor, but
// lowers the floor for no other file.
func (e *evaluation) refusalOfExemptDowngrade(p, earlier *listedFile, r rank) string {
	if r.downgrade == "" {
		return ""
	}
	if !e.isDecidedAsListed(p) {
		if name := e.findOtherName(p, earlier); name != "" {
			return fmt.Sprintf("it is a file of the package %s, so its exemption allows no lower version of %s; list it under its own name", name, p.identity.name())
		}
		if r.exposes != nil {
			return fmt.Sprintf("clients would get the older file %s instead of it, which has no exemption; remove that file, or ask the admins to exempt it too", r.exposes.path)
		}
	}
	e.recordDisplaced(r.displaces)
	return ""
}

// findOtherName returns the package name that the log, or else the last signed index, has
// for p's file, if p's entry has a different name. Otherwise it returns "". It ignores the
// log's name for a package built from a Git tag.
func (e *evaluation) findOtherName(p, earlier *listedFile) string {
	knownName := p.identity.name()
	decided, known := e.log.DecidedPackage(p.key())
	// For a package built from a Git tag, the log has no architecture, and may only have
	// guessed the name.
	if known && decided.Architecture != "" {
		knownName = decided.Name
	} else if earlier != nil {
		knownName = earlier.identity.name()
	}
	if knownName == p.identity.name() {
		return ""
	}
	return knownName
}

// findExposed guards against an exemption of p that also downgrades clients to another
// file. It returns a file in chosen that:
//
//   - is for the same machines as p,
//   - has no active exemption, and
//   - has at least p's version, but less than the highest version in r.displaces.
//
// chosen holds the package's newest files in each list and architecture. findExposed
// returns nil if there is no such file, or if p has no active exemption.
func (e *evaluation) findExposed(p *listedFile, r rank, chosen []*listedFile) *listedFile {
	if !e.exemptionOfFile(p).active {
		return nil
	}
	highestDisplaced := e.newestOf(r.displaces).identity.version()
	for _, other := range chosen {
		if !shareClients(other.identity.architecture(), p.identity.architecture()) || e.exemptionOfFile(other).active {
			continue
		}
		version := other.identity.version()
		if e.format.CompareVersions(version, p.identity.version()) >= 0 && e.format.CompareVersions(version, highestDisplaced) < 0 {
			return other
		}
	}
	return nil
}

// recordDisplaced adds some of displaced, the files that give way to a lower version, to
// the result's Removed list, so that later indexes can still find them in the log.
//
// [evaluation.recordDepartures] records a replaced file as barred from returning, which is
// enough for most files. It is not enough if no decision confirms the file's entry, because
// the log knows the package of a barred file only from a decision. Nor is it enough for a
// file that was barred before, because the log records only the first time.
func (e *evaluation) recordDisplaced(displaced []*listedFile) {
	if e.q.Index.Rule == attest.IndexReport {
		return // This rule ignores unknown versions, so it needs no records.
	}
	for _, p := range displaced {
		// Older signers treated every file with an underscore in its package or source name
		// as unconfirmed. Monitors compare their decisions with this result, so such files
		// are still recorded.
		if !e.isDecidedAsListed(p) || e.wasReplaced(p) || e.entryOf(p).HasUnderscore() {
			e.result.Removed = append(e.result.Removed, p.asRemoved()...)
		}
	}
}

package coverage

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// refusalOfVersion says why a file may not be listed in its version, "" if it may. earlier is the same
// file in the last signed index, or nil.
func (e *evaluation) refusalOfVersion(p, earlier *listedFile, r rank, x exemption) string {
	if r.isPermitted {
		e.recordDisplaced(r.displaces)
		return ""
	}
	if x.active {
		return e.refusalOfExemptDowngrade(p, earlier, r)
	}
	x = e.effectiveExemption(p, x)
	if e.isForbiddenReturn(p, earlier, r, x) {
		return "it was listed before and another version replaced it, so it cannot return; publish the old content as a new version" +
			orExempt + e.keepExemptedHint(x, p, earlier)
	}
	return r.downgrade
}

// isForbiddenReturn reports whether a file that another version replaced is back, although nothing
// permits that. The floor alone would not stop such a file after an admin has withdrawn its successor,
// or if the log does not know its version.
func (e *evaluation) isForbiddenReturn(p, earlier *listedFile, r rank, x exemption) bool {
	if e.mayStay(p, earlier, x) || !e.wasReplaced(p) {
		return false
	}
	// Clients take an older version only if a user asks for it.
	if !r.isChosen && e.isDecidedAsListed(p) {
		return false
	}
	if e.mustLeave(x) {
		return true
	}
	// The file may return as the last version that clients got, or as an upgrade.
	return !e.wasRemoved(p) && r.noUpgrade
}

// refusalOfExemptDowngrade says why the exemption of a file does not permit its version, "" if it does.
//
// An exemption names only bytes, and the publisher chooses what the entry calls them. Unless a
// decision confirms the entry, the file may be listed below the floor, but lowers the floor for no
// other file.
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

// findOtherName returns the name of the package to which a file is known to belong, if the file's entry
// has another name. Otherwise it returns "".
func (e *evaluation) findOtherName(p, earlier *listedFile) string {
	name := p.identity.name()
	decided, known := e.log.DecidedPackage(p.key())
	// The log has no architecture for a tag's package, and may only have guessed its name.
	if known && decided.Architecture != "" {
		name = decided.Name
	} else if earlier != nil {
		name = earlier.identity.name()
	}
	if name == p.identity.name() {
		return ""
	}
	return name
}

// findExposed returns a file that clients would choose in place of the files that an exempt file
// displaces. That is a file in another list, or for all architectures, whose version lies between
// them. chosen are the newest files of the package. The result is nil if there is no such file.
func (e *evaluation) findExposed(p *listedFile, r rank, chosen []*listedFile) *listedFile {
	if !e.exemptionOfFile(p).active {
		return nil
	}
	floor := e.newestOf(r.displaces).identity.version()
	for _, other := range chosen {
		if !shareClients(other.identity.architecture(), p.identity.architecture()) || e.exemptionOfFile(other).active {
			continue
		}
		version := other.identity.version()
		if e.format.CompareVersions(version, p.identity.version()) >= 0 && e.format.CompareVersions(version, floor) < 0 {
			return other
		}
	}
	return nil
}

// recordDisplaced has the decision list the files that give way to a lower version as removed, unless
// the log will remember them anyway. The log finds the package of a barred file only if the file is
// decided, and notes only the first time that a file is barred.
func (e *evaluation) recordDisplaced(displaced []*listedFile) {
	if e.q.Index.Rule == attest.IndexReport {
		return // This rule holds no file to a version that the log does not know.
	}
	for _, p := range displaced {
		// Older signers confirmed no file with an underscore, and monitors compare their decisions with this result.
		if !e.isDecidedAsListed(p) || e.wasReplaced(p) || e.entryOf(p).HasUnderscore() {
			e.result.Removed = append(e.result.Removed, p.asRemoved()...)
		}
	}
}

package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

// exemptionOfName returns the exemption that p has through its package's name, or the zero
// exemption if none applies. With such an exemption, the admins let an index list files of
// a package for a limited time although no decision in the log covers them.
//
// p is such an uncovered file, and earlier is the same file in the last signed index, or
// nil. r tells how p's version compares with those listed before, and ofFile is the
// exemption of p's bytes. exemptionOfName also returns s. If the name's exemption does not
// apply, it may append the reason to s.why.
func (e *evaluation) exemptionOfName(p, earlier *listedFile, r rank, ofFile exemption, s coverStatus) (exemption, coverStatus) {
	newest, known := e.log.NameExemption(e.q.Suite, p.identity.name())
	if !known {
		return exemption{}, s
	}
	ofName := exemption{active: e.q.At < newest.Until, ended: e.q.At >= newest.Until, until: newest.Until, stolen: newest.RestsOnTheft()}
	// The name's exemption does not help a file that a stolen key has exempted. And if a
	// stolen key has exempted the name, the file's own exemption, if it has one, decides
	// alone.
	if ofFile.stolen || ofName.stolen && ofFile.exists() {
		return exemption{}, s
	}
	// A file that may have entered through a stolen key's exemption must leave, even if the
	// policy has since turned exemptions by name off.
	if ofName.stolen && (ofName.ended || !e.q.Index.ExemptNames) {
		return exemptionByThief, s
	}
	if !e.q.Index.ExemptNames {
		s.why += ", and an exemption of its name counts only after reprosign policy edit --exempt-names on"
		return exemption{}, s
	}
	obstacle := e.findObstacleToName(p, earlier, r)
	if obstacle == "" {
		return ofName, s
	}
	if ofName.active {
		s.why += ", and the exemption of its name does not apply, because " + obstacle
	}
	return exemption{}, s
}

// findObstacleToName returns the reason why an exemption of the package's name does not
// extend to p, or "" if it does.
func (e *evaluation) findObstacleToName(p, earlier *listedFile, r rank) string {
	if !p.isPlainlyNamed() {
		return "its entry and its file name do not plainly name that package"
	}
	isListed := p.hasSameEntry(earlier)
	hasOtherContent := func(lost attest.LostName) bool { return lost.SHA256 != p.sha256 }
	for _, suite := range e.suites {
		sha256, decided := e.log.DecidedFile(suite, p.file())
		// Publishers keep submitting exempt packages, to learn when they reproduce. If the
		// rebuilders then agree on other bytes, the file that clients already get under
		// this name may stay.
		isRebuiltLater := isListed && sha256 != p.sha256
		if decided && !isRebuiltLater {
			return "the log has a decision about its file name"
		}
		if slices.ContainsFunc(e.log.LostNames(attest.LostName{Suite: suite, Name: p.file()}), hasOtherContent) {
			return "its file name stood for another content before a restore"
		}
	}
	// A file that is already listed, or that the admins' rollback permits, needs no check
	// of its version.
	if isListed || r.isPermitted {
		return ""
	}
	// Nothing vouches for the version in the entry, so a replaced file may not return even
	// if its entry claims a higher version.
	if e.wasReplaced(p) {
		return "the file was listed before, and another version replaced it"
	}
	// Only a file that the log has a decision about may enter below a version that was
	// listed before.
	if r.lowerThan != "" {
		return "its version is lower than " + r.lowerThan + ", which was listed before"
	}
	return ""
}

// isPlainlyNamed reports whether a file's name and its entry name the same package in the usual way.
func (p *listedFile) isPlainlyNamed() bool {
	if p.irregular != "" || p.hasUnusualName {
		return false
	}
	if p.served != nil {
		return true // For an rpm, the signer compares the name with the package itself.
	}
	// hasUnusualName checks only the prefix, which is not enough: a file of linux-lts could
	// be listed as the package linux in version lts-1-1.
	file, isPackage := packaging.ParseFileName(p.file())
	return isPackage && file.Name == p.identity.name()
}

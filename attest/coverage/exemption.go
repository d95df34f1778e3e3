package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/translog"
)

// howToKeep begins a hint that is appended to a refusal if the policy's setting
// KeepExempted might prevent it. That setting lets a listed file stay in the index after
// its exemption has run out.
const howToKeep = "; after reprosign policy edit --keep-exempted on, which requires policy format 5, "

// exemption is the state, at the time of the decision, of the admins' temporary permission
// to list a file that the index's rules would refuse. The admins exempt either a file's
// bytes or a package's name. The zero value means that there is no exemption.
type exemption struct {
	active, ended bool
	until         attest.Time // end of the exemption; zero if it is not known
	stolen        bool        // a stolen admin key exempted the same file or name
}

// exemptionByThief is an exemption that has ended because a stolen key signed it.
var exemptionByThief = exemption{ended: true, stolen: true}

func (x exemption) exists() bool { return x.active || x.ended }

// exemptionOfFile returns the state of the exemption of p's bytes.
func (e *evaluation) exemptionOfFile(p *listedFile) exemption {
	var x exemption
	x.active, x.ended = e.log.Exempt(p.sha256, e.q.At)
	if !x.exists() {
		return x
	}
	newest, _ := e.log.Exemption(p.sha256)
	if e.mayHaveEnteredByTheft(p, newest) {
		return exemptionByThief
	}
	x.until = newest.Until
	x.stolen = newest.RestsOnTheft()
	return x
}

// mayHaveEnteredByTheft reports whether p may have entered the index through an exemption
// of its package's name that a stolen key signed. ofFile, the exemption of p itself, clears
// that suspicion only if it was logged after the theft was declared. A decision that
// confirms p's entry clears it too.
func (e *evaluation) mayHaveEnteredByTheft(p *listedFile, ofFile translog.Exemption) bool {
	ofName, _ := e.log.NameExemption(e.q.Suite, p.identity.name())
	if !ofName.RestsOnTheft() || ofFile.Entry > ofName.DeclaredEntry {
		return false
	}
	return !e.isDecidedAsListed(p)
}

// ranOut reports whether x has reached the end that the admins signed, and does not rest on
// a stolen key.
func (x exemption) ranOut() bool { return x.ended && !x.until.IsZero() && !x.stolen }

// mustLeave reports whether x has ended, so that a file which depends on it must leave the
// index. With KeepExempted, a file may stay if x ran out normally.
func (e *evaluation) mustLeave(x exemption) bool {
	isKept := e.q.Index.KeepExempted && x.ranOut()
	return x.ended && !isKept
}

// mayStay reports whether p has the same entry as earlier, its counterpart in the last
// signed index, and need not leave because its exemption x has ended.
func (e *evaluation) mayStay(p, earlier *listedFile, x exemption) bool {
	return p.hasSameEntry(earlier) && !e.mustLeave(x)
}

// applyExemptionEnd returns s, the status of the uncovered file p, updated for the end of
// the exemption x. It returns s unchanged if x has not ended. The argument what names the
// exemption in a refusal.
func (e *evaluation) applyExemptionEnd(x exemption, what string, p, earlier *listedFile, s coverStatus) coverStatus {
	if !x.ended {
		return s
	}
	s.why += ", and " + what + " has ended"
	if x.stolen {
		s.why += " because a stolen key exempted the file or its name"
	}
	s.kept = s.kept && !e.mustLeave(x)
	s.outlastsExemption = s.outlastsExemption || e.enteredByExemption(x, p)
	s.hint = e.keepExemptedHint(x, p, earlier)
	return s
}

// enteredByExemption reports whether x has run out, and p counts as having entered the
// index through x rather than in another way. It does not check that the last signed
// index lists p. Under the rule "all", only such a file may stay without a decision or an
// active exemption.
func (e *evaluation) enteredByExemption(x exemption, p *listedFile) bool {
	if !x.ranOut() {
		return false
	}
	// The rule "report" allows any file. If the index had that rule after x ended, a
	// publisher could have listed the file without x.
	if e.log.ReportedAt(e.q.Previous) >= x.until {
		return false
	}
	// The file may instead have entered through a decision that is now stopped, for example
	// because it rests on a stolen key.
	return !e.hasStoppedDecision(p)
}

// keepExemptedHint returns a hint about the policy's KeepExempted, to be appended to a
// refusal of p. It returns "" unless that setting is off, x has run out, and p has the same
// entry as earlier.
func (e *evaluation) keepExemptedHint(x exemption, p, earlier *listedFile) string {
	if e.q.Index.KeepExempted {
		return ""
	}
	if !x.ranOut() || !p.hasSameEntry(earlier) {
		return ""
	}
	return howToKeep + "listed files outlast their exemptions"
}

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

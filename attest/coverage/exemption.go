package coverage

import (
	"github.com/reprosign/reprosign/attest"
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

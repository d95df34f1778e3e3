package coverage

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// howToKeep ends a refusal that KeepExempted would have prevented.
const howToKeep = "; after reprosign policy edit --keep-exempted on, which requires policy format 5, "

// exemption is what the admins have said about a file or a name, at the time of the decision. The zero
// value says that they have said nothing.
type exemption struct {
	active, ended bool
	until         attest.Time // zero if it is not known
	stolen        bool        // see [translog.Exemption.RestsOnTheft]
}

// exemptionByThief is an exemption that has ended because a stolen key signed it.
var exemptionByThief = exemption{ended: true, stolen: true}

func (x exemption) exists() bool { return x.active || x.ended }

func (e *evaluation) exemptionOfFile(p *listed) exemption {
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

// mayHaveEnteredByTheft reports whether a thief's exemption of a package's name may have let a file in,
// and the admins exempted the file itself before they knew of the theft.
func (e *evaluation) mayHaveEnteredByTheft(p *listed, ofFile translog.Exemption) bool {
	ofName, _ := e.log.NameExemption(e.q.Suite, p.called.name())
	if !ofName.RestsOnTheft() || ofFile.Entry > ofName.DeclaredEntry {
		return false
	}
	return !e.isDecidedAsListed(p)
}

// ranOut reports whether the exemption has reached an end that honest admins gave it.
func (x exemption) ranOut() bool { return x.ended && !x.until.IsZero() && !x.stolen }

// mustLeave reports whether the end of an exemption takes away what the exemption allowed.
func (e *evaluation) mustLeave(x exemption) bool {
	isKept := e.q.Index.KeepExempted && x.ranOut()
	return x.ended && !isKept
}

// mayStay reports whether the last signed index lists a package in the same way, and the end of its
// exemption has not taken that place away.
func (e *evaluation) mayStay(p, earlier *listed, x exemption) bool {
	return p.isAs(earlier) && !e.mustLeave(x)
}

// applyExemptionEnd completes the standing of an uncovered package whose exemption may have ended. what names
// the exemption in a refusal.
func (e *evaluation) applyExemptionEnd(x exemption, what string, p, earlier *listed, s coverStatus) coverStatus {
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

// enteredByExemption reports whether a file that the last signed index lists owes its place to an exemption
// that has run out. The rule all keeps no other file without a decision.
func (e *evaluation) enteredByExemption(x exemption, p *listed) bool {
	if !x.ranOut() {
		return false
	}
	// Under the rule report, a publisher alone could have listed the file after the end.
	if e.log.ReportedAt(e.q.Previous) >= x.until {
		return false
	}
	// The file may have come in by a decision that rests on a stolen key.
	return !e.hasStoppedDecision(p)
}

// keepExemptedHint returns the end of a refusal for a listed file whose exemption has run out, if the
// policy does not keep such files.
func (e *evaluation) keepExemptedHint(x exemption, p, earlier *listed) string {
	if e.q.Index.KeepExempted {
		return ""
	}
	if !x.ranOut() || !p.isAs(earlier) {
		return ""
	}
	return howToKeep + "listed files outlast their exemptions"
}

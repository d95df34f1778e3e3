package coverage

import (
	"iter"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// adminHistory is a [History] that knows enough for an index with [policy.Index].KeepExempted.
// [translog.Follower] implements it. With any other history, that member permits nothing.
type adminHistory interface {
	Exemption(sha256 attest.Digest) (translog.Exemption, bool)
	ReportedAt(decision attest.Digest) attest.Time
	WithdrawnByAdmins() map[attest.Key]bool
	Replaced(decision attest.Digest, suite string) iter.Seq2[string, attest.Key]
}

// howToKeep ends a refusal that KeepExempted would have prevented.
const howToKeep = "; after reprosign policy edit --keep-exempted on, which requires policy format 5, "

// exemption is what the admins have said about a package, at the time of the decision.
type exemption struct {
	lasts, ended bool
	until        attest.Time // zero if it has ended because it rests on stolen keys
}

func (e *evaluation) exemptionOf(p *listed) exemption {
	var x exemption
	x.lasts, x.ended = e.log.Exempt(p.sha256, e.q.At)
	if log, ok := e.log.(adminHistory); ok && x.ended {
		newest, _ := log.Exemption(p.sha256)
		x.until = newest.Until
	}
	return x
}

// ranOut reports whether the exemption has reached the end that honest admins gave it.
func (x exemption) ranOut() bool { return x.ended && !x.until.IsZero() }

// mustGo reports whether the end of an exemption takes away what the exemption allowed.
func (e *evaluation) mustGo(x exemption) bool {
	return x.ended && (!e.q.Index.KeepExempted || !x.ranOut())
}

// wasListedBy reports whether a file that the last signed index lists owes its place to an exemption
// that has run out. The rule all keeps no other file without a decision.
func (e *evaluation) wasListedBy(x exemption, p *listed) bool {
	log, ok := e.log.(adminHistory)
	if !ok || !x.ranOut() {
		return false
	}
	// Under the rule report, a publisher alone could have listed the file after the end.
	if log.ReportedAt(e.q.Previous) >= x.until {
		return false
	}
	// The file may have come in by a decision that rests on a stolen key.
	return !e.hasStoppedDecision(p)
}

func (e *evaluation) hasStoppedDecision(p *listed) bool {
	for _, suite := range e.suites {
		sha256, decided := e.log.DecidedFile(suite, p.file())
		if decided && sha256 == p.sha256 && e.stopped(suite, p.file()) != "" {
			return true
		}
	}
	return false
}

// hintAtKeeping returns the end of a refusal for a listed file whose exemption has run out, if the
// policy does not keep such files.
func (e *evaluation) hintAtKeeping(x exemption, p, earlier *listed) string {
	if e.q.Index.KeepExempted || !x.ranOut() || !p.isAs(earlier) {
		return ""
	}
	return howToKeep + "listed files outlast their exemptions"
}

package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/translog"
)

// nameHistory is a [History] that knows exemptions by name. [translog.Follower] implements it. With
// any other history, no package is exempt by name.
type nameHistory interface {
	NameExemption(suite, name string) (translog.Exemption, bool)
	LostNames(n attest.LostName) []attest.LostName
}

// exemptionByName returns the exemption that a file without coverage has by the name of its package,
// and completes the file's standing. The caller still refuses withdrawn and replaced files, and downgrades.
func (e *evaluation) exemptionByName(p, earlier *listed, s standing) (exemption, standing) {
	log, ok := e.log.(nameHistory)
	if !ok || s.why == "" {
		return exemption{}, s
	}
	newest, known := log.NameExemption(e.q.Suite, p.called.name())
	if !known {
		return exemption{}, s
	}
	// What a thief's exemption has let in must go, even if the admins have switched exempt_names off since.
	if !e.q.Index.ExemptNames && !newest.Until.IsZero() {
		s.why += ", and an exemption of its name counts only after reprosign policy edit --exempt-names on"
		return exemption{}, s
	}
	x := exemption{lasts: e.q.At < newest.Until, ended: e.q.At >= newest.Until, until: newest.Until}
	if obstacle := e.obstacleToName(log, p, earlier); obstacle != "" {
		if x.lasts {
			s.why += ", and the exemption of its name does not apply, because " + obstacle
		}
		return exemption{}, s
	}
	if x.ended {
		s.why += ", and the exemption of its name has ended"
		s.kept = s.kept && !e.mustGo(x)
		s.outlasts = s.kept && e.wasListedBy(x, p)
		s.hint = e.hintAtKeeping(x, p, earlier)
	}
	return x, s
}

// obstacleToName says why an exemption of a package's name does not extend to a file, "" if it does.
func (e *evaluation) obstacleToName(log nameHistory, p, earlier *listed) string {
	// The prefix alone would let the package linux in version lts-1-1 have the file of linux-lts.
	file, ok := packaging.ParseFileName(p.file())
	if p.irregular != "" || p.otherName || !ok || file.Name != p.called.name() {
		return "its entry and its file name do not plainly name that package"
	}
	hasOtherContent := func(lost attest.LostName) bool { return lost.SHA256 != p.sha256 }
	for _, suite := range e.suites {
		if _, decided := e.log.DecidedFile(suite, p.file()); decided {
			return "the log has a decision about its file name"
		}
		if slices.ContainsFunc(log.LostNames(attest.LostName{Suite: suite, Name: p.file()}), hasOtherContent) {
			return "its file name stood for another content before a restore"
		}
	}
	if p.isAs(earlier) {
		return ""
	}
	// Nothing vouches for the version in the entry, so a higher one is no reason for a return.
	if e.log.Barred(e.q.Previous, attest.KeyOf(p.sha256)) {
		return "the file was listed before, and another version replaced it"
	}
	// The check for downgrades looks only at the newest version, and apt lists others beside it.
	floor := e.versions.floorFor(p.called.version(), p.slot())
	if floor != nil && e.versions.format.CompareVersions(p.called.version(), floor.version) < 0 {
		return "its version is lower than " + floor.version + ", which was listed before"
	}
	return ""
}

// wasExemptByName reports whether the admins have ever exempted a package of the index's suite by name.
func (v *versions) wasExemptByName(name string) bool {
	log, ok := v.log.(nameHistory)
	if !ok {
		return false
	}
	_, known := log.NameExemption(v.suites[0], name)
	return known
}

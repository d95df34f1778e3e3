package monitor

import (
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// exemptionNotice is how long before its end an exemption is an alarm.
const exemptionNotice = 14 * 24 * time.Hour

// exemption is an approval that exempts files from the rules of repository indexes.
type exemption struct {
	approval attest.Digest
	files    []attest.Digest
	until    attest.Time
}

// learnExemption takes the exemption in a fact, if it has one.
func (a *auditor) learnExemption(fact *translog.Fact) {
	if r := fact.Record; r != nil && fact.Problem == "" && len(r.Exempts) > 0 {
		a.exemptions = append(a.exemptions, exemption{r.Bodies[0], r.Exempts, r.Until})
	}
}

// exemptions looks for files that are exempt from the rules of indexes, and soon are
// no more.
func (w *watch) exemptions() {
	now, ending := w.time(), []string(nil)
	for _, x := range w.auditor.exemptions {
		if x.until <= now || x.until > now.Add(exemptionNotice) {
			continue
		}
		if files := x.permits(w.auditor.follower); len(files) > 0 {
			cause := x.approval.String()
			ending = append(ending, cause)
			w.standsAs(alarm(ExemptionEnds, cause, "exemption %s, which allows indexes to list %s, expires at %v",
				x.approval.Short(), strings.Join(files, ", "), x.until))
		}
	}
	w.over(ExemptionEnds, ending...)
}

// permits names the files of an approval that are not withdrawn, and that no newer one names.
func (x exemption) permits(log *translog.Follower) (files []string) {
	withdrawn := log.WithdrawnFiles("")
	for _, file := range x.files {
		newest, _ := log.Exemption(file)
		if _, is := withdrawn[file]; !is && newest.Approval == x.approval {
			files = append(files, file.Short())
		}
	}
	return files
}

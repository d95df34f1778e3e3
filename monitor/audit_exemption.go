package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// exemptionNotice is how long before an exemption expires the alarm is raised.
const exemptionNotice = 14 * 24 * time.Hour

// exemption is the admins' temporary permission for repository indexes to list files that
// have no decision to sign them. It names either single files by SHA-256, or packages of
// one suite by name. The admins grant it with a logged approval, whose digest identifies
// it.
type exemption struct {
	approval attest.Digest
	files    []attest.Digest
	suite    string
	packages []string
	until    attest.Time
}

// learnExemption records the exemption in fact, if there is one.
func (a *auditor) learnExemption(fact *translog.Fact) {
	if r := fact.Record; r != nil && fact.Problem == "" && len(r.Exempts)+len(r.Packages) > 0 {
		// Bodies[0] is the digest of the approval.
		a.exemptions = append(a.exemptions, exemption{r.Bodies[0], r.Exempts, r.Suite, r.Packages, r.Until})
	}
}

// auditExemptions raises an [ExemptionEnds] alarm for each exemption that expires within
// exemptionNotice and still applies to a file or package. It resolves all other alarms of
// that kind. It skips exemptions of single files if all indexes keep such files after the
// exemption ends.
func (w *watch) auditExemptions() {
	now, ending := w.time(), []string(nil)
	for _, x := range w.auditor.exemptions {
		if x.until <= now || x.until > now.Add(exemptionNotice) {
			continue
		}
		if len(x.packages) == 0 && keepsAllExempted(w.auditor.follower.Chain().Newest()) {
			continue
		}
		if files := x.activeFiles(w.auditor.follower); len(files) > 0 {
			cause := x.approval.String()
			ending = append(ending, cause)
			w.raiseOrUpdate(alarm(ExemptionEnds, cause, "exemption %s, which allows indexes to list %s, expires at %v",
				x.approval.Short(), strings.Join(files, ", "), x.until))
		}
	}
	w.resolveKind(ExemptionEnds, ending...)
}

// keepsAllExempted reports whether every index keeps its listed files when their exemptions end.
func keepsAllExempted(p *policy.Version) bool {
	return !slices.ContainsFunc(p.Suites, func(s policy.Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return !x.KeepExempted })
	})
}

// activeFiles returns the abbreviated digests of x's files that are not withdrawn, and for
// which no other exemption has superseded x. For an exemption by name, it returns
// activePackages instead.
func (x exemption) activeFiles(log *translog.Follower) (files []string) {
	if len(x.packages) > 0 {
		return x.activePackages(log)
	}
	// An empty publisher selects the withdrawals that apply to the indexes of all
	// publishers.
	withdrawn := log.WithdrawnFiles("")
	for _, file := range x.files {
		newest, _ := log.Exemption(file)
		if _, isWithdrawn := withdrawn[file]; !isWithdrawn && newest.Approval == x.approval {
			files = append(files, file.Short())
		}
	}
	return files
}

// maxExemptNames is the maximum number of packages that one alarm names.
const maxExemptNames = 10

// activePackages returns the names of the packages for which x is neither superseded nor
// void. An exemption becomes void if it depended on an admin's key that is declared stolen,
// and the log then reports its Until as zero. Names beyond maxExemptNames are replaced by
// their count.
func (x exemption) activePackages(log *translog.Follower) (names []string) {
	for _, name := range x.packages {
		newest, _ := log.NameExemption(x.suite, name)
		if newest.Approval == x.approval && !newest.Until.IsZero() {
			names = append(names, name)
		}
	}
	if more := len(names) - maxExemptNames; more > 0 {
		return append(names[:maxExemptNames], fmt.Sprintf("%d more", more))
	}
	return names
}

package backup

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// lostDecision is a decision about a release, or about an approved file or tag, that has an
// evidence file but is not in the restored log. A restore advises the user to repeat such a
// decision, unless a withdrawal covers it.
type lostDecision struct {
	evidenceFile string
	title        string
	request      attest.Digest // digest of the release's request; zero for an approval
	// names are the files or the tag that the decision permitted to sign, with their
	// digests.
	names []attest.LostName
}

// readLostDecisions reads the decisions in lost.Evidence. It leaves out indexes, which must
// be published again whatever is withdrawn. It also skips faulty files, of which the
// restore has warned already.
func readLostDecisions(lost Lost, chain *policy.Chain) (decisions []lostDecision) {
	for _, file := range lost.Evidence {
		data, err := userfile.ReadSaved(file, evidence.MaxBundle)
		if err != nil {
			continue
		}
		data = bytes.TrimSpace(data)
		if _, err := evidence.ParseIndex(data); err == nil {
			continue
		}
		d := lostDecision{evidenceFile: file, title: lost.Titles[file]}
		if d.names, err = lostnames.InEvidence(file, chain.Since(0)); err != nil {
			continue
		}
		if bundle, err := evidence.Parse(data); err == nil {
			d.request = bundle.Request.Digest()
		}
		decisions = append(decisions, d)
	}
	return decisions
}

// isCoveredBy reports whether w withdraws the release of d or one of its files.
func (d lostDecision) isCoveredBy(w attest.LostWithdrawal) bool {
	if !w.Request.IsZero() && w.Request == d.request {
		return true
	}
	return !w.OnlyRelease && slices.ContainsFunc(d.names, func(n attest.LostName) bool { return slices.Contains(w.Files, n.SHA256) })
}

// withdrawnEvidence returns the evidence files of the decisions that a withdrawal covers.
func withdrawnEvidence(decisions []lostDecision, withdrawals []attest.LostWithdrawal) (files []string) {
	for _, d := range decisions {
		if slices.ContainsFunc(withdrawals, d.isCoveredBy) {
			files = append(files, d.evidenceFile)
		}
	}
	return files
}

// describeWithdrawals says for each withdrawal who made it and what it covers.
func describeWithdrawals(withdrawals []attest.LostWithdrawal, decisions []lostDecision) (lines []string) {
	for _, w := range withdrawals {
		lines = append(lines, fmt.Sprintf("withdrawal %s by %s %s, of %s", w.Statement.Short(), w.Role, words.Plain(w.By), subjectOf(w, decisions)))
	}
	return lines
}

// subjectOf names what a withdrawal covers, by digests if no evidence gives it a title.
func subjectOf(w attest.LostWithdrawal, decisions []lostDecision) string {
	var subjects []string
	for _, d := range decisions {
		if d.isCoveredBy(w) && !slices.Contains(subjects, d.title) {
			subjects = append(subjects, d.title)
		}
	}
	if len(subjects) > 0 {
		return strings.Join(subjects, ", ")
	}
	if !w.Request.IsZero() {
		return "the release of request " + w.Request.String()
	}
	for _, file := range w.Files {
		subjects = append(subjects, "file "+file.String())
	}
	return strings.Join(subjects, ", ")
}

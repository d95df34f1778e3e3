package monitor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// examineApproved is [auditor.examine] for a decision by approval, which permits signing a
// file or Git tag that people approved and nobody rebuilt. It returns exactly one alarm.
// For a valid decision, the alarm only announces the approval. Otherwise it reports that
// the decision is invalid or was logged after its policy had ended.
func (a *auditor) examineApproved(entry int64, fact *translog.Fact) []Alarm {
	cause := fmt.Sprintf("entry %d", entry)
	d, _ := fact.ApprovedDecision() // the follower has parsed it
	found := Alarm{Kind: Approved, Cause: cause, What: describeApproval(d), Next: Approved.Next()}
	switch {
	case fact.Problem != "":
		found = alarm(Unapproved, cause, "log entry %d: %s", entry, fact.Problem)
	case fact.Late != "":
		found = alarm(LateDecision, cause, "the decision about approved %s was logged after %s", d.Approved().Subject(), fact.Late)
	}
	return []Alarm{found.withApproval(entry, d)}
}

// describeApproval describes what was approved, by whom and why. Unlike the text from
// [alarm], it is not truncated, so a long reason cannot hide anything. All its parts are
// bounded in length and printable.
func describeApproval(d attest.ApprovedDecision) string {
	a := d.Approved()
	content := "SHA-256 " + a.SHA256.String()
	if tag, err := attest.ParseTag(a.Text); err == nil {
		content = "commit " + tag.Commit + ", " + content
	}
	return fmt.Sprintf("%s in suite %s is %s (%s); approvers: %s; reason: %q",
		a.Subject(), a.Suite, d.Sentence(), content, strings.Join(d.Approvers, ", "), a.Reason)
}

// withApproval returns a copy of a that refers to the given log entry and to the approval
// of d.
func (a Alarm) withApproval(entry int64, d attest.ApprovedDecision) Alarm {
	a.Entry, a.Approval = &entry, d.Approval.Digest()
	return a
}

// checkNotWithdrawnBefore returns an error if a decision by approval was logged after a
// withdrawal of its file, and that withdrawal still applies. The signer must have known of
// the withdrawal, because it signs only after it has read the log up to its decision. For
// other kinds of decisions, the result is nil.
func (a *auditor) checkNotWithdrawnBefore(on subject) error {
	d, known := a.follower.ApprovedDecision(on.Approved)
	w, withdrawn := a.follower.WithdrawnFile(d.Approval.SHA256)
	if !known || !withdrawn || w.Index > d.Index {
		return nil
	}
	return fmt.Errorf("%s was signed, although %s withdrew it at log entry %d, before the decision", d.Approval.Subject(), w.By, w.Index)
}

// approvedDecision is [auditor.decision] for an approved file or tag.
func (a *auditor) approvedDecision(x translog.ApprovedState) (*decision, error) {
	version, suite, err := a.suite(x.Decision.Policy, x.Approval.Suite)
	if err != nil {
		return nil, err
	}
	id := x.Decision.Approval.Digest()
	return &decision{
		subject:   subject{Approved: x.Statement},
		name:      fmt.Sprintf("approved %s in suite %s", x.Approval.Subject(), suite.Name),
		statement: x.Statement,
		entry:     x.Index,
		at:        x.Decision.Decided,
		approval:  id,
		policy:    version,
		evidence:  evidencePath("approvals", id),
		maySign:   suite.MaySignApproved,
	}, nil
}

// repurposed returns the fingerprints of the certificates that the policy next moves from
// signing reproduced files or indexes to signing approved files, or the reverse. In both
// cases, clients that trust the certificate for reproduced files accept files that nobody
// rebuilt.
//
// before holds the earlier policies, oldest first. A certificate counts as moved if any of
// them gave it the other use, and the last did not already give it the new use.
func repurposed(before []*policy.Version, next *policy.Policy) (fingerprints []string) {
	for i := range next.Suites {
		for _, c := range next.Suites[i].Certificates {
			approves := func(v *policy.Version) bool { return v.ApprovedUses(c.Fingerprint) > 0 }
			signsOthers := func(v *policy.Version) bool {
				suites, indexes := v.Uses(c.Fingerprint)
				return suites+indexes > 0
			}
			hasNewUse, hasOtherUse := signsOthers, approves
			if c.Use == policy.UseApproved {
				hasNewUse, hasOtherUse = approves, signsOthers
			}
			if slices.ContainsFunc(before, hasOtherUse) && !hasNewUse(before[len(before)-1]) {
				fingerprints = append(fingerprints, c.Fingerprint)
			}
		}
	}
	slices.Sort(fingerprints)
	return slices.Compact(fingerprints)
}

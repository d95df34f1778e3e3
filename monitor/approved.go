package monitor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// examineApproved is [auditor.examine] for a statement about an approved file or tag.
func (a *auditor) examineApproved(entry int64, fact *translog.Fact) []Alarm {
	cause := fmt.Sprintf("entry %d", entry)
	if fact.Kind == translog.KindApprovedSigned {
		why := fact.Problem
		if why == "" {
			why = a.signedThoughWithdrawn(fact)
		}
		if why == "" {
			return nil
		}
		return []Alarm{alarm(LoneSignature, cause, "log entry %d: %s", entry, why).at(entry, attest.Digest{})}
	}
	d, _ := fact.ApprovedDecision() // the follower has parsed it
	found := Alarm{Kind: Approved, Cause: cause, What: notice(d), Next: Approved.Next()}
	switch {
	case fact.Problem != "":
		found = alarm(Unapproved, cause, "log entry %d: %s", entry, fact.Problem)
	case fact.Late != "":
		found = alarm(LateDecision, cause, "the decision about approved %s was logged after %s", d.Approved().Subject(), fact.Late)
	}
	return []Alarm{found.on(entry, d)}
}

// notice says what was approved, by whom and why. Unlike the text of an [alarm] it is not
// cut, so that a long reason hides nothing. All its parts are limited and printable.
func notice(d attest.ApprovedDecision) string {
	a := d.Approved()
	content := "SHA-256 " + a.SHA256.String()
	if tag, err := attest.ParseTag(a.Text); err == nil {
		content = "commit " + tag.Commit + ", " + content
	}
	return fmt.Sprintf("%s in suite %s is %s (%s); approvers: %s; reason: %q",
		a.Subject(), a.Suite, d.Sentence(), content, strings.Join(d.Approvers, ", "), a.Reason)
}

// on says which entry and approval an alarm is about.
func (a Alarm) on(entry int64, d attest.ApprovedDecision) Alarm {
	a.Entry, a.Approval = &entry, d.Approval.Digest()
	return a
}

// signedThoughWithdrawn says why a signer must have known of a withdrawal when it signed, ""
// if it need not have. It signs only after it has read the log up to its decision.
func (a *auditor) signedThoughWithdrawn(fact *translog.Fact) string {
	d, _ := a.follower.ApprovedDecision(signedDecision(fact))
	w, withdrawn := a.follower.WithdrawnFile(d.Approval.SHA256)
	if !withdrawn || w.Index > d.Index {
		return ""
	}
	return fmt.Sprintf("%s was signed, although %s withdrew it at log entry %d, before the decision", d.Approval.Subject(), w.By, w.Index)
}

// signedDecision returns the decision that a fact of [translog.KindApprovedSigned] names.
func signedDecision(fact *translog.Fact) attest.Digest {
	s, _ := fact.ApprovedSigned() // the follower has parsed it
	return s.Decision
}

// approvedSignatures returns how many signatures a fact says were made by approval.
func approvedSignatures(fact *translog.Fact) (certificate string, made int64) {
	s, err := fact.ApprovedSigned()
	if err != nil {
		return "", 0
	}
	return s.Certificate, 1
}

// checkApproved verifies the evidence of a signed decision by approval. The follower has
// checked the approvers, but only the evidence shows when the witnesses saw the decision, and
// what was signed. Errors are for [auditor.judgeApproved].
func (a *auditor) checkApproved(ctx context.Context, decision attest.Digest) error {
	d, known := a.follower.ApprovedDecision(decision)
	if !known {
		return fmt.Errorf("decision %s is not in the log", decision.Short())
	}
	own, known := a.follower.Chain().ByDigest(d.Decision.Policy)
	if !known {
		return fmt.Errorf("policy %d is not in the log", d.Decision.PolicySerial)
	}
	bundle, err := a.log.approvedEvidence(ctx, d.Decision.Approval.Digest())
	if err != nil {
		return err
	}
	if bundle.Decision.Envelope.Digest() != decision {
		return errors.New("it is about another decision")
	}
	report, err := evidence.VerifyApproved(bundle, evidence.Trust{Policy: own.Envelope, Witnesses: a.trust.Witnesses})
	if err != nil {
		return err
	}
	if report.LogIndex != d.Index || attest.SHA256(bundle.Signature) != d.Signature {
		return errors.New("it has another entry or signature than the log")
	}
	return nil
}

// judgeApproved turns an error of [auditor.checkApproved] into an alarm. Other evidence can
// end one of the kind [MissingEvidence].
func (a *auditor) judgeApproved(decision attest.Digest, err error) Alarm {
	d, known := a.follower.ApprovedDecision(decision)
	if !known {
		return alarm(MissingEvidence, decision.String(), "%v", err)
	}
	kind, what := MissingEvidence, fmt.Sprintf("its evidence does not verify: %v", err)
	switch {
	case errors.Is(err, ErrMissing):
		what = "its evidence is not served"
	case errors.Is(err, policy.ErrApprovalEnded), errors.Is(err, policy.ErrNotInForce):
		kind, what = LoneSignature, fmt.Sprintf("its decision does not count: %v", err)
	}
	return alarm(kind, decision.String(), "approved %s in suite %s is signed, but %s", d.Approval.Subject(), d.Approval.Suite, what).on(d.Index, d.Decision)
}

// repurposed names the certificates that a policy moves to approved files from another use, or back.
// In both cases clients that trust them for reproduced files accept what nobody rebuilt.
func repurposed(before []*policy.Version, next *policy.Policy) (fingerprints []string) {
	for i := range next.Suites {
		for _, c := range next.Suites[i].Certificates {
			approves := func(v *policy.Version) bool { return v.ApprovedUses(c.Fingerprint) > 0 }
			signsOthers := func(v *policy.Version) bool {
				suites, indexes := v.Uses(c.Fingerprint)
				return suites+indexes > 0
			}
			same, opposite := signsOthers, approves
			if c.Use == policy.UseApproved {
				same, opposite = approves, signsOthers
			}
			if slices.ContainsFunc(before, opposite) && !same(before[len(before)-1]) {
				fingerprints = append(fingerprints, c.Fingerprint)
			}
		}
	}
	slices.Sort(fingerprints)
	return slices.Compact(fingerprints)
}

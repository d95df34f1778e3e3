package evidence

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// VerifyApproved is [Verify] for a file or a tag that was signed by approval. It shows that enough
// people approved the bytes, not that anybody rebuilt them: call it only for a user who has chosen to
// accept that. Call [ApprovedReport.CheckFile] or [ApprovedReport.CheckTag] next. Errors wrap
// [ErrNotVerified].
func VerifyApproved(b *ApprovedBundle, t Trust) (*ApprovedReport, error) {
	return verifyApproved(b, path{trust: t, proof: b.Proof})
}

// approvedVerifier is a verification under way: each step leaves what the next ones stand on.
type approvedVerifier struct {
	path

	bundle    *ApprovedBundle
	report    *ApprovedReport
	approvers []attest.VerifierKey // whom the decision names
}

func verifyApproved(b *ApprovedBundle, p path) (*ApprovedReport, error) {
	if err := b.check(); err != nil {
		return nil, notVerified("bundle", err)
	}
	r := &ApprovedReport{}
	v := &approvedVerifier{path: p, bundle: b, report: r}
	steps, err := runSteps([]step{
		{"pinned policy", v.checkPinnedPolicy},
		{"policy chain", v.checkPolicyChain},
		{"decision in the log", v.checkDecisionLogged},
		{"policy in force", func() (string, error) { return v.inForceAt(r.Decision.Decided, r.Seen) }},
		{"approval", v.checkApproval},
		{"certificate", v.checkCertificate},
		{"signature", v.checkSignature},
	})
	if err != nil {
		return nil, err
	}
	more, err := v.checkAgainstPinned(v)
	if err != nil {
		return nil, err
	}
	r.Steps = append(steps, more...)
	return r, nil
}

func (v *approvedVerifier) checkPolicyChain() (string, error) {
	claimed, err := attest.ParseApprovedDecision(v.bundle.Decision.Envelope.Payload)
	if err != nil {
		return "", err
	}
	version, detail, err := v.follow(v.bundle.Policies, under{claimed.Policy, claimed.PolicySerial, "approval", "decided"})
	if err != nil {
		return "", err
	}
	r := v.report
	r.Policy = version
	r.Pinned = v.pinned
	r.Origin = version.Log.Origin
	r.Unwitnessed = v.unwitnessed
	r.Insecure = v.insecure
	return detail, nil
}

// checkDecisionLogged verifies who decided, and that the log holds it.
func (v *approvedVerifier) checkDecisionLogged() (string, error) {
	r := v.report
	d, err := attest.OpenApprovedDecision(v.bundle.Decision.Envelope, v.own.SignerKey)
	if err != nil {
		return "", err
	}
	e, err := v.logged(v.bundle.Decision, d.Signer)
	if err != nil {
		return "", err
	}
	r.Decision = d
	r.LogIndex = e.index
	r.TreeSize = e.treeSize
	r.Seen = e.seen
	r.Witnesses = e.by
	return e.describe(d.Decided), nil
}

// checkApproval judges the approval again, as the signer did.
func (v *approvedVerifier) checkApproval() (string, error) {
	r := v.report
	approved, err := policy.FollowsApproval(v.own, r.Decision)
	if err != nil {
		return "", err
	}
	r.Approval = approved.Approval
	r.ID = r.Decision.Approval.Digest()
	v.approvers = approved.Keys
	if err := v.checkSeenBeforeExpiry(r.Seen); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s approved %s %s for suite %s, until %v; the policy requires %d of %d", strings.Join(approved.Approvers, ", "),
		r.Approval.Kind, r.Approval.Name, r.Approval.Suite, r.Approval.Until, approved.Threshold, approved.Eligible), nil
}

// checkSeenBeforeExpiry refuses a decision that was dated back into the time of its approval. The time is
// zero if there are no witnesses.
func (v *approvedVerifier) checkSeenBeforeExpiry(seen attest.Time) error {
	if until := v.report.Approval.Until; seen >= until {
		return fmt.Errorf("%w at %v, and the witnesses saw the decision at %v", policy.ErrApprovalEnded, until, seen)
	}
	return nil
}

func (v *approvedVerifier) checkCertificate() (string, error) {
	r := v.report
	c, err := binaryCertificate(v.bundle.Certificate)
	if err != nil {
		return "", err
	}
	if c.Fingerprint() != r.Decision.Certificate {
		return "", fmt.Errorf("the decision names certificate %s, not %s", r.Decision.Certificate, c.Fingerprint())
	}
	r.certificate = c
	return fmt.Sprintf("%s, which the policy names as the key for approvals in suite %s", c.Fingerprint(), r.Approval.Suite), nil
}

// checkSignature checks what the signature says. Whether it is over a file is for
// [ApprovedReport.CheckFile], which has the file. The text of a tag is here.
func (v *approvedVerifier) checkSignature() (string, error) {
	r, packet := v.report, v.bundle.Signature
	parsed, err := openpgp.ParseSignature(packet)
	if err != nil {
		return "", err
	}
	notations := ApprovedNotations(r.Origin, v.bundle.Decision.Envelope.Digest(), r.Decision, r.Approval.SHA512)
	if err := signatureSays(parsed, r.certificate, r.Decision.Decided, notations); err != nil {
		return "", err
	}
	if r.Approval.Kind == attest.ApprovedTag {
		if _, err := openpgp.Verify(r.certificate, packet, strings.NewReader(r.Approval.Text)); err != nil {
			return "", err
		}
	}
	r.signature = packet
	return "it names this decision, and says: " + r.Decision.Sentence(), nil
}

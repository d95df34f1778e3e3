package evidence

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// VerifyApproved is like [Verify], but for a file or a tag that was signed by approval. It
// proves that enough people approved the bytes, not that anybody rebuilt them, so call it
// only if the user has chosen to accept that. Call [ApprovedReport.CheckFile] or
// [ApprovedReport.CheckTag] next. Errors wrap [ErrNotVerified].
func VerifyApproved(b *ApprovedBundle, t Trust) (*ApprovedReport, error) {
	return verifyApproved(b, policyPath{trust: t, proof: b.Proof})
}

// approvedVerifier holds the state of one verification of an [ApprovedBundle]. Its steps
// run in order, and each stores results that later steps use. A step returns the detail
// text for its [Step].
type approvedVerifier struct {
	policyPath

	bundle    *ApprovedBundle
	report    *ApprovedReport
	approvers []attest.VerifierKey // keys of the approvers that the decision names
}

func verifyApproved(b *ApprovedBundle, p policyPath) (*ApprovedReport, error) {
	if err := b.check(); err != nil {
		return nil, notVerified("bundle", err)
	}
	r := &ApprovedReport{}
	v := &approvedVerifier{policyPath: p, bundle: b, report: r}
	steps, err := runSteps([]step{
		{"pinned policy", v.checkPinnedPolicy},
		{"policy chain", v.checkPolicyChain},
		{"decision in the log", v.checkDecisionLogged},
		{"policy in force", func() (string, error) { return v.checkInForce(r.Decision.Decided, r.Seen) }},
		{"approval", v.checkApproval},
		{"certificate", v.checkCertificate},
		{"signature", v.checkSignature},
	})
	if err != nil {
		return nil, err
	}
	pinnedSteps, err := v.checkAgainstPinned(v)
	if err != nil {
		return nil, err
	}
	r.Steps = append(steps, pinnedSteps...)
	return r, nil
}

// checkPolicyChain links the pinned policy, which the caller trusts, to the policy that the
// decision names, which becomes v.own. The decision's signature is verified in the next
// step, with a key from that policy.
func (v *approvedVerifier) checkPolicyChain() (string, error) {
	claimed, err := attest.ParseApprovedDecision(v.bundle.Decision.Envelope.Payload)
	if err != nil {
		return "", err
	}
	version, detail, err := v.linkPolicies(v.bundle.Policies, claimedPolicy{claimed.Policy, claimed.PolicySerial, "approval", "decided"})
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

// checkDecisionLogged verifies the signer's signature on the decision, and the decision's
// inclusion in the log.
func (v *approvedVerifier) checkDecisionLogged() (string, error) {
	r := v.report
	d, err := attest.OpenApprovedDecision(v.bundle.Decision.Envelope, v.own.SignerKey)
	if err != nil {
		return "", err
	}
	e, err := v.checkLogged(v.bundle.Decision, d.Signer)
	if err != nil {
		return "", err
	}
	r.Decision = d
	r.LogIndex = e.index
	r.TreeSize = e.treeSize
	r.Seen = e.seen
	r.Witnesses = e.cosignatures
	return e.describe(d.Decided), nil
}

// checkApproval evaluates the approval again under the decision's policy, as the signer
// did.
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

// checkSeenBeforeExpiry returns an error if seen, the time at which the log's witnesses saw
// the decision, is not before the approval's end. This catches a backdated decision.
// Without witnesses, seen is zero and the check passes.
func (v *approvedVerifier) checkSeenBeforeExpiry(seen attest.Time) error {
	if until := v.report.Approval.Until; seen >= until {
		return fmt.Errorf("%w at %v, and the witnesses saw the decision at %v", policy.ErrApprovalEnded, until, seen)
	}
	return nil
}

// checkCertificate checks that the bundle has the certificate that the decision names.
// checkApproval has already checked that the policy permits this certificate.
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

// checkSignature checks the issuer, creation time and notations of the OpenPGP signature.
// For a tag it also verifies the signature over the text, which the approval contains. For
// a file, [ApprovedReport.CheckFile] does that later.
func (v *approvedVerifier) checkSignature() (string, error) {
	r, packet := v.report, v.bundle.Signature
	parsed, err := openpgp.ParseSignature(packet)
	if err != nil {
		return "", err
	}
	notations := ApprovedNotations(r.Origin, v.bundle.Decision.Envelope.Digest(), r.Decision, r.Approval.SHA512)
	if err := checkSignatureFields(parsed, r.certificate, r.Decision.Decided, notations); err != nil {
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

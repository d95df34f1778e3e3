package evidence

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// VerifyIndex is like [Verify], but for a repository index. Call [IndexReport.CheckFile]
// next. Errors wrap [ErrNotVerified].
func VerifyIndex(b *IndexBundle, t Trust) (*IndexReport, error) {
	v := &indexVerifier{policyPath: policyPath{trust: t, proof: b.Proof}, bundle: b, report: &IndexReport{}}
	return v.verify()
}

// indexVerifier holds the state of one verification of an [IndexBundle]. Its steps run in
// order, and each stores results that later steps use. A step returns the detail text for
// its [Step].
type indexVerifier struct {
	policyPath

	bundle *IndexBundle
	report *IndexReport
	suite  *policy.Suite
	rules  *policy.Index
}

func (v *indexVerifier) verify() (*IndexReport, error) {
	if err := v.bundle.check(); err != nil {
		return nil, notVerified("bundle", err)
	}
	var err error
	v.report.Steps, err = runSteps([]step{
		{"pinned policy", v.checkPinnedPolicy},
		{"policy chain", v.checkPolicyChain},
		{"request", v.checkRequest},
		{"decision in the log", v.checkDecisionLogged},
		{"policy in force", func() (string, error) { return v.checkInForce(v.report.Decision.Decided, v.report.Seen) }},
		{"rule", v.checkRule},
		{"dates", v.checkDates},
		{"certificate", v.checkCertificates},
		{"signatures", v.checkSignatures},
	})
	if err != nil {
		return nil, err
	}
	pinnedSteps, err := v.checkAgainstPinned(v)
	if err != nil {
		return nil, err
	}
	v.report.Steps = append(v.report.Steps, pinnedSteps...)
	return v.report, nil
}

// checkPolicyChain links the pinned policy, which the caller trusts, to the policy that the
// decision names. The decision's signature is verified later, with a key from that policy.
func (v *indexVerifier) checkPolicyChain() (string, error) {
	claimed, err := attest.ParseIndexDecision(v.bundle.Decision.Envelope.Payload)
	if err != nil {
		return "", err
	}
	version, detail, err := v.linkPolicies(v.bundle.Policies, claimedPolicy{claimed.Policy, claimed.PolicySerial, "index", "decided"})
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

// checkRequest checks that a publisher signed the request, and that the policy permits
// it. It sets v.suite, v.rules and the report's format for the later steps.
func (v *indexVerifier) checkRequest() (string, error) {
	p := v.report.Policy
	r, err := attest.OpenIndexRequest(v.bundle.Request, p.PublisherKey)
	if err != nil {
		return "", err
	}
	if v.suite, v.rules, err = p.AdmitIndex(r.Publisher, r.Suite, r.Index); err != nil {
		return "", err
	}
	if v.report.format, err = indexformat.Lookup(v.rules.Format); err != nil {
		return "", err
	}
	v.report.Request, v.report.unchecked = r, v.rules.Unchecked
	return fmt.Sprintf("publisher %s requested index %s of suite %s, as the policy allows", r.Publisher, r.Index, r.Suite), nil
}

// checkDecisionLogged verifies the signer's signature on the decision and its inclusion in
// the log, and checks that the decision matches the request.
func (v *indexVerifier) checkDecisionLogged() (string, error) {
	r := v.report
	p := v.report.Policy
	sealed := v.bundle.Decision
	d, err := attest.OpenIndexDecision(sealed.Envelope, p.SignerKey)
	if err != nil {
		return "", err
	}
	e, err := v.checkLogged(sealed, d.Signer)
	if err != nil {
		return "", err
	}
	switch {
	case d.Request != v.bundle.Request.Digest():
		return "", errors.New("the decision names another request")
	case d.Suite != r.Request.Suite || d.Index != r.Request.Index || d.File != r.Request.File:
		return "", errors.New("the decision names another index, or other bytes, than the request")
	case d.PolicySerial != p.Serial:
		return "", fmt.Errorf("the decision names policy %d, but has the digest of policy %d", d.PolicySerial, p.Serial)
	}
	r.Decision = d
	r.LogIndex = e.index
	r.TreeSize = e.treeSize
	r.Seen = e.seen
	r.Witnesses = e.cosignatures
	return e.describe(d.Decided), nil
}

// checkRule checks that the package counts in the decision satisfy the policy's rule for
// the index. The rule says which packages must be covered, that is, have a decision of
// their own in the log. See [attest.Counts] for the other counts. It also records the
// answer of [IndexReport.Reproduced].
func (v *indexVerifier) checkRule() (string, error) {
	d, c := v.report.Decision, v.report.Decision.Counts
	if err := indexformat.CheckCounts(d, v.rules); err != nil {
		return "", err
	}
	v.report.notReproduced = v.whyNotReproduced()
	detail := fmt.Sprintf("%s: %d of %d %s, %d exempt, %d kept", d.Rule, c.Covered, c.Packages, coveredAs(v.report.Reproduced()), c.Exempt, c.Kept)
	v.report.Relations = v.rules.Relations
	if v.rules.Relations {
		detail += fmt.Sprintf("; relations of %d compared", c.Covered-c.Uncompared)
	}
	return detail, nil
}

// checkDates checks the index's Date and Valid-Until, as the decision records them, against
// the time of the decision and the policy.
func (v *indexVerifier) checkDates() (string, error) {
	d := v.report.Decision
	switch err := v.report.format.CheckDates(indexformat.DatesOf(d), v.rules, d.Decided); {
	case err != nil:
		return "", err
	case d.Date.IsZero():
		return "none: clients cannot tell how old the index is", nil
	case d.ValidUntil.IsZero():
		return fmt.Sprintf("dated %v, no expiry date", d.Date), nil
	}
	return fmt.Sprintf("dated %v, valid until %v", d.Date, d.ValidUntil), nil
}

// checkCertificates checks that the policy lists the bundle's certificates for this
// index, and in the same order. If the policy lists two, the bundle may have only one:
// the other may have expired, or clients may accept only one signature. It records the
// certificates and their other uses in the report.
func (v *indexVerifier) checkCertificates() (string, error) {
	r := v.report
	if v.bundle.Second != nil && !r.format.SeveralSigners {
		return "", malformed("an index for %s is signed by one certificate", v.rules.Format)
	}
	permitted := v.suite.IndexCertificates(v.rules.Name)
	var found []string
	previousPosition := -1
	for _, s := range v.bundle.signers() {
		c, err := binaryCertificate(s.Certificate)
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(permitted, func(n policy.Certificate) bool { return n.Fingerprint == c.Fingerprint() })
		if i < 0 {
			return "", fmt.Errorf("index %s of suite %s is signed by certificate %s, not by %s", v.rules.Name, v.suite.Name, joinFingerprints(permitted), c.Fingerprint())
		}
		if i <= previousPosition {
			return "", malformed("certificate %s is out of order or listed twice", c.Fingerprint())
		}
		previousPosition, found = i, append(found, c.Fingerprint())
		r.signers = append(r.signers, indexSigner{c, s.Signatures})
		r.recordSharing(permitted[i])
	}
	return strings.Join(found, " and ") + ", which the policy names for this index", nil
}

func joinFingerprints(certificates []policy.Certificate) string {
	fingerprints := make([]string, len(certificates))
	for i, c := range certificates {
		fingerprints[i] = c.Fingerprint
	}
	return strings.Join(fingerprints, " or ")
}

// recordSharing records in r whether c, a certificate of the index, also signs files or
// other indexes.
func (r *IndexReport) recordSharing(c policy.Certificate) {
	suites, indexes := r.Policy.Uses(c.Fingerprint)
	r.Shared = r.Shared || c.Shared
	r.signsFiles = r.signsFiles || suites > 0
	// If the policy marks the certificate as shared but shows no other use, it is shared
	// with indexes that are signed elsewhere.
	r.signsOtherIndexes = r.signsOtherIndexes || c.Shared && (indexes > 1 || suites == 0)
}

// checkSignatures checks the kind, issuer, creation time and notations of each signature.
// The cryptographic check needs the index file, so [IndexReport.CheckFile] does it later.
func (v *indexVerifier) checkSignatures() (string, error) {
	r := v.report
	for _, by := range r.signers {
		if err := v.checkSignaturesOf(by); err != nil {
			return "", err
		}
	}
	r.cleartext, r.detached = v.bundle.Packets(attest.Cleartext), v.bundle.Packets(attest.DetachedBinary)
	return fmt.Sprintf("%d, each names this decision", len(r.signers)*len(r.format.Signatures)), nil
}

func (v *indexVerifier) checkSignaturesOf(by indexSigner) error {
	r := v.report
	kinds := r.format.Kinds()
	if !slices.EqualFunc(by.signatures, kinds, func(s IndexSignature, kind attest.SignatureKind) bool { return s.Kind == kind }) {
		return malformed("an index for %s has signatures of kind %v, no others", v.rules.Format, kinds)
	}
	notations := Notations(r.Origin, v.bundle.Decision.Envelope.Digest(), attest.GroundCoverage, r.Decision.File.SHA512)
	for i, s := range by.signatures {
		parsed, err := r.format.Signatures[i].Parse(s.Signature)
		if err != nil {
			return err
		}
		if err := checkSignatureFields(parsed, by.certificate, r.Decision.Decided, notations); err != nil {
			return fmt.Errorf("of kind %s: %w", s.Kind, err)
		}
	}
	return nil
}

package evidence

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// ApprovedMediaType is the media type of evidence about a file or a tag that was signed by approval.
const ApprovedMediaType = "application/vnd.reprosign.approved-evidence.v1+json"

// ApprovedBundle is the evidence for one file or tag that people approved and nobody
// rebuilt. Its JSON members have the order and names of docs/spec/approved-evidence.md, so
// that the same evidence always has the same bytes.
type ApprovedBundle struct {
	Certificate []byte             `json:"certificate"`    // OpenPGP, binary
	Decision    *Sigstore          `json:"decision"`       // with its log entry; it contains the approval
	MediaType   string             `json:"mediaType"`      // always [ApprovedMediaType]
	Policies    []*attest.Envelope `json:"policies"`       // oldest first; the decision was made under the last
	Proof       *Proof             `json:"proof,omitzero"` // for verifiers that trust a later policy
	Signature   []byte             `json:"signature"`      // binary packet
}

// ApprovedParts holds the inputs of [BuildApproved].
type ApprovedParts struct {
	Policies    []*attest.Envelope // from the first to the decision's, oldest first
	Decision    Logged
	Certificate *openpgp.Certificate
	Signature   []byte // binary packet
}

// BuildApproved assembles the evidence of an approval and verifies it, as [Build] does for
// a release. The approved file itself is not needed.
func BuildApproved(p ApprovedParts) (*ApprovedBundle, error) {
	b, err := buildApproved(p)
	if err == nil {
		_, err = verifyApproved(b, builderPath(b.Policies))
	}
	if err != nil {
		return nil, fmt.Errorf("building evidence of an approval: %w", err)
	}
	return b, nil
}

func buildApproved(p ApprovedParts) (*ApprovedBundle, error) {
	keys, err := readPolicies(p.Policies)
	if err != nil {
		return nil, err
	}
	if p.Decision.Envelope == nil || p.Certificate == nil {
		return nil, malformed("decision or certificate missing")
	}
	d, err := attest.ParseApprovedDecision(p.Decision.Envelope.Payload)
	if err != nil {
		return nil, err
	}
	b := &ApprovedBundle{Certificate: p.Certificate.Binary(), MediaType: ApprovedMediaType, Policies: p.Policies, Signature: p.Signature}
	if b.Decision, err = keys.newSigstore(p.Decision, d.Policy, d.Signer); err != nil {
		return nil, fmt.Errorf("decision: %w", err)
	}
	return b, nil
}

// ParseApproved reads the evidence of an approval. It accepts exactly the bytes that
// [ApprovedBundle.Encode] writes, and verifies nothing.
func ParseApproved(data []byte) (*ApprovedBundle, error) {
	var b ApprovedBundle
	if err := decode(data, &b); err != nil {
		return nil, fmt.Errorf("parsing evidence of an approval: %w", err)
	}
	return &b, nil
}

// IsApproved reports whether data claims to be evidence for an approved file or tag.
func IsApproved(data []byte) bool { return hasMediaType(data, ApprovedMediaType) }

// Encode returns the bundle's bytes; equal bundles have equal bytes.
func (b *ApprovedBundle) Encode() ([]byte, error) {
	data, err := encode(b)
	if err != nil {
		return nil, fmt.Errorf("encoding evidence of an approval: %w", err)
	}
	return data, nil
}

// Approval returns the envelope that the approvers signed. It verifies nothing.
func (b *ApprovedBundle) Approval() (*attest.Envelope, error) {
	if err := b.check(); err != nil {
		return nil, err
	}
	d, err := attest.ParseApprovedDecision(b.Decision.Envelope.Payload)
	return d.Approval, err
}

// SigstoreBundle returns the decision as a standalone Sigstore bundle, like
// [Bundle.SigstoreBundle]. The decision's subject is the approval, so cosign does not
// accept the bundle for the file.
func (b *ApprovedBundle) SigstoreBundle() ([]byte, error) { return b.Decision.encodeStandalone() }

// check validates the structure and size limits of b. [VerifyApproved] checks its content.
func (b *ApprovedBundle) check() error {
	if b.MediaType != ApprovedMediaType {
		return malformed("media type %.80q, expected %q", b.MediaType, ApprovedMediaType)
	}
	if b.Decision == nil || b.Decision.Envelope == nil {
		return malformed("decision missing")
	}
	if err := checkPolicies(b.Policies); err != nil {
		return err
	}
	if err := checkSize("certificate", b.Certificate, openpgp.MaxCertificate); err != nil {
		return err
	}
	if err := checkSize("signature", b.Signature, openpgp.MaxSignature); err != nil {
		return err
	}
	return b.Proof.check()
}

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

func (v *approvedVerifier) loggedDecision() loggedDecision {
	return loggedDecision{decision: v.bundle.Decision, entry: v.report.LogIndex, authors: []author{
		{"signer", v.report.Decision.Signer, (*policy.Policy).SignerKey},
	}}
}

// checkUnder implements [decidedCase]: it checks the decision about an approved file or
// tag again under givenPolicy, which may be newer than the decision's own. That policy
// must permit the certificate, and enough of the approvers must be eligible under it. An
// approver is ignored if keyCounts returns false for their key, as it does for a stolen
// key. If there are witnesses, they must have seen the decision while its own policy and
// its approval were valid.
func (v *approvedVerifier) checkUnder(givenPolicy *policy.Policy, witnesses policy.Witnesses, keyCounts func(attest.VerifierKey) bool) error {
	a := v.report.Approval
	eligible, err := givenPolicy.Eligible(a.Suite, a.Kind)
	if err != nil {
		return err
	}
	counted := 0
	for _, key := range v.approvers {
		if keyCounts(key) && slices.ContainsFunc(eligible.Keys, func(k attest.VerifierKey) bool { return sameKey(k, key) }) {
			counted++
		}
	}
	if counted < eligible.Threshold {
		return fmt.Errorf("too few approvers are left: %d of the %d needed", counted, eligible.Threshold)
	}
	suite, err := givenPolicy.Suite(a.Suite)
	if err != nil {
		return err
	}
	if err := suite.MaySignApproved(v.report.Decision.Certificate); err != nil {
		return err
	}
	if witnesses.IsZero() {
		return nil
	}
	at, err := decisionWitnessTime(witnesses, v.bundle.Decision)
	if err != nil {
		return err
	}
	if err := v.own.InForce(at); err != nil {
		return err
	}
	return v.checkSeenBeforeExpiry(at)
}

// ApprovedReport is the result of verifying the evidence of a file or Git tag that people
// approved and nobody rebuilt. Only a report returned by [VerifyApproved] is usable.
// Display [attest.ApprovedDecision.Sentence] together with the result, so that users see
// that nothing was rebuilt.
type ApprovedReport struct {
	Steps    []Step // the checks that passed, in order
	Approval attest.SigningApproval
	ID       attest.Digest   // digest of the approval
	Policy   *policy.Version // policy under which the approval was decided
	Pinned   *policy.Version // policy that the verifier trusts
	Decision attest.ApprovedDecision
	Origin   string // origin of the log
	LogIndex int64  // number of the decision's log entry
	TreeSize int64  // size of the tree that the inclusion proof is for

	Seen      attest.Time            // when the log's witnesses saw the decision; zero if there are none
	Witnesses []translog.Cosignature // a quorum of cosignatures, ordered by time

	Unwitnessed bool // too few independent witnesses vouch for the log
	Insecure    bool // the evidence depends on a policy that is marked insecure

	certificate *openpgp.Certificate
	signature   []byte
}

// Caveats returns warnings in plain words that a user must read before relying on the
// report. Display them together with the verdict.
func (r *ApprovedReport) Caveats() []string {
	c := []string{"not rebuilt: only the approvers vouch for these bytes, and nothing shows from which source they were made"}
	c = append(c, witnessCaveats(r.Unwitnessed, r.Witnesses, r.Policy, r.Pinned)...)
	if r.Insecure {
		c = append(c, insecureCaveat(policy.LevelLacks(&r.Policy.Policy, lacksWitnesses(r.Unwitnessed, r.Policy)), r.Policy, r.Pinned))
	}
	if r.Policy.ApprovedUses(r.Decision.Certificate) > 1 {
		c = append(c, "shared certificate: it signs what is approved for other suites too, and clients cannot tell by the key whose approvers have agreed")
	}
	return c
}

// CheckFile checks that file is the approved file, and verifies and returns the signature
// over it. It reads file once, in constant memory. name is the name under which the file is
// published, or "" to accept any name. If the file is not the approved one, the error wraps
// [ErrNotVerified].
func (r *ApprovedReport) CheckFile(name string, file io.Reader) (FileSignature, error) {
	if err := r.checkSubject(attest.ApprovedFile, name); err != nil {
		return FileSignature{}, err
	}
	a := r.Approval
	// The name and kind are placeholders, since only the size and digests are compared.
	found, state, err := attest.HashArtifact(file, "file", "file")
	if err != nil {
		return FileSignature{}, err
	}
	if found.Size != a.Size || found.SHA256 != a.SHA256 || found.SHA512 != a.SHA512 {
		return FileSignature{}, notVerified("file", fmt.Errorf("it has %d bytes with SHA-256 %s; the approval of %q has %d bytes with SHA-256 %s",
			found.Size, found.SHA256, a.Name, a.Size, a.SHA256))
	}
	return r.CheckState(state)
}

// CheckState is like [ApprovedReport.CheckFile], but takes the unfinished SHA-512 hash
// ([attest.State]) that [attest.HashArtifact] returned for the file. It compares size and
// SHA-512, but neither name nor SHA-256.
func (r *ApprovedReport) CheckState(state []byte) (FileSignature, error) {
	if err := r.checkSubject(attest.ApprovedFile, ""); err != nil {
		return FileSignature{}, err
	}
	if err := attest.State(state).Check(attest.Artifact{Name: r.Approval.Name, Size: r.Approval.Size, SHA512: r.Approval.SHA512}); err != nil {
		return FileSignature{}, notVerified("file", err)
	}
	if _, err := openpgp.VerifyState(r.certificate, r.signature, state); err != nil {
		return FileSignature{}, notVerified("signature", err)
	}
	return r.fileSignature(), nil
}

// Tag returns the signed tag object, as Git stores it. It is nil for a file.
func (r *ApprovedReport) Tag() []byte {
	if r.Approval.Kind != attest.ApprovedTag {
		return nil
	}
	return append([]byte(r.Approval.Text), openpgp.Armor(r.signature)...)
}

// CheckTag checks that object is the approved Git tag with the signature from the evidence,
// and returns that signature. name is the tag's name in the repository, or "" to accept any
// name. Errors wrap [ErrNotVerified].
func (r *ApprovedReport) CheckTag(name string, object []byte) (FileSignature, error) {
	if err := r.checkSubject(attest.ApprovedTag, name); err != nil {
		return FileSignature{}, err
	}
	switch {
	case bytes.Equal(object, r.Tag()):
		return r.fileSignature(), nil
	case bytes.HasPrefix(object, []byte(r.Approval.Text)):
		return FileSignature{}, notVerified("tag", errors.New("it begins with the approved text, but the rest is not the signature in the evidence"))
	}
	return FileSignature{}, notVerified("tag", errors.New("its commit, tagger or message is not the approved one"))
}

// CheckDetached returns an error unless signature, binary or armored, is the signature in
// the evidence.
func (r *ApprovedReport) CheckDetached(signature []byte) error {
	return checkDetached(signature, r.signature, r.Decision.Certificate)
}

// checkSubject returns an error unless r is a verified report about an object of the given
// kind and name. An empty name matches any name.
func (r *ApprovedReport) checkSubject(kind attest.ApprovedKind, name string) error {
	switch a := r.Approval; {
	case r.certificate == nil:
		return notVerified(string(kind), errors.New("the report is not from VerifyApproved"))
	case a.Kind != kind:
		return notVerified(string(kind), fmt.Errorf("the evidence is of %s %q, not of a %s", a.Kind, a.Name, kind))
	case name != "" && name != a.Name:
		return notVerified(string(kind), fmt.Errorf("the approval is for the name %q, not %q", a.Name, name))
	}
	return nil
}

func (r *ApprovedReport) fileSignature() FileSignature {
	return FileSignature{Certificate: r.certificate.Fingerprint(), UserID: r.certificate.UserIDs()[0], Created: r.Decision.Decided.Time()}
}

package evidence

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// ErrNotVerified is wrapped by the errors of [Verify] and its variants for indexes and
// approvals, and by errors about a file that does not match its report. The rest of the
// error says which step failed, and why.
var ErrNotVerified = errors.New("evidence not verified")

func notVerified(step string, err error) error {
	return fmt.Errorf("%w: %s: %w", ErrNotVerified, step, err)
}

// step is one step of a verification. The detail that check returns is shown in the report.
type step struct {
	what  string
	check func() (detail string, err error)
}

// runSteps runs the steps in order, and stops at the first step that fails.
func runSteps(steps []step) ([]Step, error) {
	passed := make([]Step, 0, len(steps))
	for _, s := range steps {
		detail, err := s.check()
		if err != nil {
			return nil, notVerified(s.what, err)
		}
		passed = append(passed, Step{s.what, detail})
	}
	return passed, nil
}

// Verify checks a bundle, starting from the trusted policy in t. To check a file, call [Report.CheckFile]
// next. Errors wrap [ErrNotVerified]. Some also wrap [ErrOtherInstallation], [ErrStolen] or [ErrNeedsProof],
// which name the cause.
func Verify(b *Bundle, t Trust) (*Report, error) {
	v := &verifier{policyPath: policyPath{trust: t, proof: b.Proof}, bundle: b, report: &Report{set: b.Artifacts}}
	return v.verify()
}

// verify runs all steps. Their order matters, because each step relies on the fields that the earlier steps
// have verified and set.
func (v *verifier) verify() (*Report, error) {
	if err := v.bundle.check(); err != nil {
		return nil, notVerified("bundle", err)
	}
	var err error
	v.report.Steps, err = runSteps([]step{
		{"pinned policy", v.checkPinnedPolicy},
		{"policy chain", v.checkPolicyChain},
		{"request", v.checkRequest},
		{"opening", v.checkOpening},
		{"opening in the log", v.checkOpeningLogged},
		{"claim", v.checkClaim},
		{"votes", v.checkVotes},
		{"artifacts", v.checkArtifacts},
		{"decision in the log", v.checkDecisionLogged},
		{"policy in force", v.checkPolicyInForce},
		{"agreement", v.checkAgreement},
		{"verdict", v.checkVerdict},
		{"witness time", v.checkWitnessTime},
		{"earlier decisions", v.checkEarlierDecisions},
		{"certificates", v.openCertificates},
		{"signatures", v.openSignatures},
	})
	if err != nil {
		return nil, err
	}
	if git := v.report.Git(); git != nil {
		v.report.Steps = append(v.report.Steps, Step{"commit", git.describeChecks()})
	}
	// The pinned policy may be newer than the release's, and may declare keys stolen.
	pinnedSteps, err := v.checkAgainstPinned(v)
	if err != nil {
		return nil, err
	}
	v.report.Steps = append(v.report.Steps, pinnedSteps...)
	v.report.Operators = v.operators()
	return v.report, nil
}

// Reevaluate checks whether the signer decided correctly, not whether anybody may rely on
// the decision. It is like [Verify], but accepts a bundle without signatures even if the
// log's witnesses saw the decision too late, and then sets [Report.TooLate]. The signer
// could not know of that delay when it decided, but it must not sign afterwards.
func Reevaluate(b *Bundle, t Trust) (*Report, error) {
	v := &verifier{policyPath: policyPath{trust: t, proof: b.Proof}, bundle: b, allowTooLate: true, report: &Report{set: b.Artifacts}}
	return v.verify()
}

// verifier is the state of one verification of a [Bundle]. Each step stores what it has
// verified here, for the later steps. The pinned policy in policyPath is the policy that
// the caller trusts.
type verifier struct {
	policyPath

	bundle *Bundle
	report *Report
	// allowTooLate accepts a decision that the witnesses saw too late, if the bundle has no signatures.
	allowTooLate bool
	batch        *Batch // may be nil

	suite      *policy.Suite
	policyCase policy.Case // input for evaluating the votes, filled in by the steps

	// openingIndex is the number of the opening's log entry.
	openingIndex  int64
	decided       decided
	contradiction error // how the decision differs from what the votes agree on
	// earlier holds the decisions of earlier releases whose signatures this release reuses.
	earlier      []decided
	certificates []certificate
}

// checkPolicyChain checks that the bundle's policies link the pinned policy with the release's policy, which
// may be newer or older.
func (v *verifier) checkPolicyChain() (string, error) {
	claimed, err := attest.ParseOpening(v.bundle.Opening.Payload)
	if err != nil {
		return "", err
	}
	version, detail, err := v.linkPolicies(v.bundle.Policies, claimedPolicy{claimed.Policy, claimed.PolicySerial, "release", "opened"})
	if err != nil {
		return "", err
	}
	v.policyCase.Policy = version
	v.report.Policy = version
	v.report.Origin = version.Log.Origin
	v.report.Pinned = v.pinned
	v.report.Unwitnessed = v.unwitnessed
	v.report.Insecure = v.insecure
	return detail, nil
}

// checkRequest checks that a publisher signed the request, and that the policy permits it.
func (v *verifier) checkRequest() (string, error) {
	p := v.policyCase.Policy
	r, err := attest.OpenRequest(v.bundle.Request, p.PublisherKey)
	if err != nil {
		return "", err
	}
	if err := p.Admit(r); err != nil {
		return "", err
	}
	v.suite, err = p.Suite(r.Suite)
	if err != nil {
		return "", err
	}
	v.policyCase.Request = r
	v.policyCase.RequestDigest = v.bundle.Request.Digest()
	v.report.Request = r
	return fmt.Sprintf("publisher %s requested %s %s (%s) in suite %s, as the policy allows", r.Publisher, r.Source, r.Version, r.Architecture, r.Suite), nil
}

// checkOpening checks that a coordinator signed the opening, the statement that starts a
// release, and that the opening names the request.
func (v *verifier) checkOpening() (string, error) {
	o, err := attest.OpenOpening(v.bundle.Opening, v.policyCase.Policy.CoordinatorKey)
	if err != nil {
		return "", err
	}
	if o.Request != v.policyCase.RequestDigest {
		return "", errors.New("the opening names another request")
	}
	v.policyCase.Opening = o
	v.policyCase.Release = v.bundle.Opening.Digest()
	v.report.Release = v.bundle.Opening.Digest()
	return fmt.Sprintf("coordinator %s opened attempt %d at %v, with the deadline %v", o.Coordinator, o.Attempt, o.Opened, o.Deadline), nil
}

// checkOpeningLogged checks that the opening is in the log, and records when the witnesses saw it.
func (v *verifier) checkOpeningLogged() (string, error) {
	p := v.policyCase.Policy
	key, err := p.CoordinatorKey(v.policyCase.Opening.Coordinator)
	if err != nil {
		return "", err
	}
	leaf := translog.OwnLeaf(v.bundle.Opening, key) // checkOpening has verified the signature
	proof, err := translog.ParseTLogProof([]byte(v.bundle.OpeningProof))
	if err != nil {
		return "", err
	}
	checkpoint, err := proof.Verify(leaf, p.Log.Key)
	if err != nil {
		return "", err
	}
	at, by, err := v.checkWitnessed(proof.Checkpoint)
	if err != nil {
		return "", err
	}
	v.openingIndex = proof.Index
	v.report.Seen.Opening = at
	v.report.OpeningLeaf = leaf
	return fmt.Sprintf("entry %d of %s, in a tree of %d%s", proof.Index, checkpoint.Origin, checkpoint.Size, describeCosigners(by)), nil
}

// checkClaim checks the publisher's claim, which describes the result of the publisher's
// own build. The request contains only a salted digest of the claim, so that rebuilders
// cannot copy the result. The bundle must contain the matching claim, or no claim if the
// request has none.
func (v *verifier) checkClaim() (string, error) {
	salted, claim := v.policyCase.Request.Claim, v.bundle.Claim
	switch {
	case salted.IsZero() && claim == nil:
		return "none; the publisher did not state which files it expects", nil
	case salted.IsZero():
		return "", errors.New("the bundle contains a claim, but the request has no digest of a claim")
	case claim == nil:
		return "", errors.New("the request has the digest of a claim, but the bundle lacks the claim")
	case !claim.Matches(salted):
		return "", errors.New("the publisher's claim does not match its digest in the request")
	}
	v.policyCase.Claim = claim
	v.report.claim = claim
	if claim.Files != nil {
		return fmt.Sprintf("the publisher's claim matches its digest in the request, and covers %d of the files", len(*claim.Files)), nil
	}
	return "the publisher's claim matches its digest in the request, and covers all files", nil
}

// checkVotes checks that a rebuilder of the policy signed each vote, and that the vote is about this release.
// [verifier.checkAgreement] counts the votes later.
func (v *verifier) checkVotes() (string, error) {
	var names []string
	for i, e := range v.bundle.Votes {
		if i > 0 && compareEnvelopes(v.bundle.Votes[i-1], e) >= 0 {
			return "", malformed("vote %d is out of order or listed twice", i+1)
		}
		r, err := attest.OpenRebuild(e, v.policyCase.Policy.RebuilderKey)
		if err != nil {
			return "", err
		}
		if r.Release != v.policyCase.Release {
			return "", fmt.Errorf("the statement of %s is about another release", r.Rebuilder)
		}
		v.policyCase.Votes = append(v.policyCase.Votes, policy.Vote{Rebuild: r, Statement: e.Digest()})
		names = append(names, r.Rebuilder+" ("+string(r.Outcome)+")")
	}
	slices.Sort(names)
	return "signed by " + strings.Join(names, ", "), nil
}

// checkArtifacts checks that the suite permits the release's artifacts, and records in
// the report which certificates sign them.
func (v *verifier) checkArtifacts() (string, error) {
	if err := v.suite.CheckRelease(v.policyCase.Request.Source, v.bundle.Artifacts); err != nil {
		return "", err
	}
	v.report.signing = v.suite.SigningCertificates(v.bundle.Artifacts)
	return fmt.Sprintf("%d in the release; the suite allows each type of file", len(v.bundle.Artifacts.Files())), nil
}

// decided is a signer's decision about a release whose signature and inclusion in the log
// were verified. Each signature in a bundle names such a decision: the release's own, or an
// earlier one if the same bytes were signed before.
type decided struct {
	attest.Decision

	digest attest.Digest
	index  int64
	origin string // origin of the log, according to the decision's policy
	used   bool   // a signature refers to this earlier decision
}

// checkDecisionLogged verifies the signer's signature on the decision, and that the
// decision is about this release and its artifacts. It also verifies that the decision is
// in the log after the opening, which started the release, and records when the log's
// witnesses saw it.
func (v *verifier) checkDecisionLogged() (string, error) {
	p := v.policyCase.Policy
	d, proof, err := v.bundle.Decision.Open(p.SignerKey, p.Log.Key)
	if err != nil {
		return "", err
	}
	if err := v.policyCase.Concerns(d); err != nil {
		return "", err
	}
	if proof.Index <= v.openingIndex {
		return "", fmt.Errorf("it is at entry %d of the log, before its opening at entry %d", proof.Index, v.openingIndex)
	}
	if err := d.Decides(v.bundle.Artifacts); err != nil {
		return "", err
	}
	// The evaluation of the votes needs the list of files if the publisher claimed only
	// some of them.
	v.policyCase.Lists = map[attest.Digest]attest.Artifacts{d.Set: v.bundle.Artifacts}
	if v.report.Seen.Decision, v.report.Witnesses, err = v.checkWitnessed(proof.Checkpoint); err != nil {
		return "", err
	}
	v.decided = decided{Decision: d, digest: v.bundle.Decision.Envelope.Digest(), index: proof.Index, origin: v.report.Origin}
	v.report.Decision = d
	v.report.decision = v.decided.digest
	v.report.LogIndex = proof.Index
	v.report.TreeSize = v.bundle.Decision.Material.Entries[0].InclusionProof.TreeSize
	return fmt.Sprintf("signer %s decided at %v: entry %d of %s, in a tree of %d%s",
		d.Signer, d.Decided, proof.Index, v.report.Origin, v.report.TreeSize, describeCosigners(v.report.Witnesses)), nil
}

func (v *verifier) checkPolicyInForce() (string, error) {
	if err := v.policyCase.Policy.InForce(v.decided.Decided); err != nil {
		return "", err
	}
	return fmt.Sprintf("policy %d was in force at the time of the decision", v.policyCase.Policy.Serial), nil
}

// checkAgreement evaluates the votes again, as the signer did, and fails unless they reach
// agreement. If the decision differs from that result, it stores the error for
// [verifier.checkVerdict] to report.
func (v *verifier) checkAgreement() (string, error) {
	verdict, err := policy.Follows(v.policyCase, v.decided.Decision)
	if verdict.Outcome != policy.Agreed {
		return "", err
	}
	v.report.Verdict, v.contradiction = verdict, err
	return verdict.Explanation, nil
}

// checkVerdict checks that the decision lists exactly the bundle's votes, and matches the
// result of [verifier.checkAgreement].
func (v *verifier) checkVerdict() (string, error) {
	d := v.decided.Decision
	if len(v.bundle.Votes) != len(d.Votes) {
		return "", fmt.Errorf("the decision lists %d votes and reports, the bundle contains %d", len(d.Votes), len(v.bundle.Votes))
	}
	if v.contradiction != nil {
		return "", v.contradiction
	}
	// Votes are blind if the files were not yet public, so that no rebuilder could copy
	// their digests.
	blind := "the votes were blind: as far as this evidence shows, the rebuilders voted before the artifacts were public"
	switch {
	case !d.Blind:
		blind = "the votes were not blind: the artifacts were public before the rebuilders voted"
	case len(v.bundle.Earlier) > 0: // the following steps refuse an earlier decision that is not about a file of this release
		blind = "the votes were not blind for the files that an earlier decision names"
	}
	return fmt.Sprintf("the decision lists exactly these votes; %s", blind), nil
}

// checkEarlierDecisions verifies the earlier decisions whose signatures this release
// reuses, and stores them in v.earlier. It marks the report as insecure if the policy of
// such a decision is.
//
// Each decision is verified with the signer key from its own policy if the chain has that
// policy, and from the release's policy otherwise. Inclusion is always verified with the
// log key of the release's policy: the log's origin may have changed since, but its tree
// is continuous.
func (v *verifier) checkEarlierDecisions() (string, error) {
	var olderNotes strings.Builder
	for i, s := range v.bundle.Earlier {
		if s.Envelope == nil {
			return "", malformed("the envelope does not contain a decision")
		}
		unverified, err := attest.ParseDecision(s.Envelope.Payload)
		if err != nil {
			return "", err
		}
		p := v.policyCase.Policy
		if ownPolicy, known := v.chain.ByDigest(unverified.Policy); known {
			p = ownPolicy
		}
		d, proof, err := s.Open(p.SignerKey, v.policyCase.Policy.Log.Key)
		if err != nil {
			return "", err
		}
		if proof.Index >= v.decided.index {
			return "", fmt.Errorf("entry %d of the log is not earlier than the release's own decision, entry %d", proof.Index, v.decided.index)
		}
		if _, _, err := v.checkWitnessed(proof.Checkpoint); err != nil {
			return "", err
		}
		if i > 0 && v.earlier[i-1].index >= proof.Index {
			return "", malformed("earlier decision at entry %d is out of order or listed twice", proof.Index)
		}
		if p.Serial < v.pinned.Serial {
			fmt.Fprintf(&olderNotes, "; entry %d was decided under policy %d, older than the pinned policy %d", proof.Index, p.Serial, v.pinned.Serial)
		}
		v.report.Insecure = v.report.Insecure || p.Insecure
		v.earlier = append(v.earlier, decided{Decision: d, digest: s.Envelope.Digest(), index: proof.Index, origin: p.Log.Origin})
	}
	if len(v.earlier) == 0 {
		return "none; the release reuses no signature of an earlier release", nil
	}
	v.report.decidedBefore = v.filesDecidedBefore()
	return fmt.Sprintf("%d in the log, before this one%s", len(v.earlier), olderNotes.String()), nil
}

// filesDecidedBefore returns the short names of the release's files whose digests were
// already public, because one of the bundle's earlier decisions lists them.
func (v *verifier) filesDecidedBefore() []string {
	var names []string
	for _, a := range v.bundle.Artifacts.Files() {
		if slices.ContainsFunc(v.earlier, func(d decided) bool { return d.agreedOn(a) }) {
			names = append(names, artifactname.Short(a.Name))
		}
	}
	return names
}

// agreedOn reports whether d lists the bytes of a, under any name.
func (d *decided) agreedOn(a attest.Artifact) bool {
	return slices.ContainsFunc(d.Artifacts, func(b attest.Agreed) bool { return a.SHA256 == b.SHA256 && a.SHA512 == b.SHA512 })
}

// certificate is an OpenPGP certificate that may sign the suite's artifacts.
type certificate struct {
	*openpgp.Certificate

	used bool // a signature in the bundle is by this certificate
}

// binaryCertificate parses raw as a certificate, and requires the binary form, which is the
// only form that evidence allows.
func binaryCertificate(raw []byte) (*openpgp.Certificate, error) {
	c, err := openpgp.ParseCertificate(raw)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(c.Binary(), raw) {
		return nil, malformed("certificate %s is armored", c.Fingerprint())
	}
	return c, nil
}

// openCertificates parses the bundle's certificates into v.certificates, and checks that
// they are sorted and may sign for the suite.
func (v *verifier) openCertificates() (string, error) {
	for i, raw := range v.bundle.Certificates {
		c, err := v.batch.parseCertificate(raw)
		if err != nil {
			return "", err
		}
		if i > 0 && v.certificates[i-1].Fingerprint() >= c.Fingerprint() {
			return "", malformed("certificate %s is out of order or listed twice", c.Fingerprint())
		}
		if err := v.suite.MaySign(c.Fingerprint()); err != nil {
			return "", err
		}
		v.certificates = append(v.certificates, certificate{Certificate: c})
	}
	if len(v.certificates) == 0 {
		return "none", nil
	}
	return fmt.Sprintf("%d in this evidence; the policy allows each to sign the files of suite %s", len(v.certificates), v.suite.Name), nil
}

// openSignatures checks that each signature is by a permitted certificate and names a
// decision in the bundle: the release's own, or an earlier decision about the same bytes,
// whose signature the release reuses. It also checks that no certificate or earlier
// decision is unused, and records the signatures in the report.
//
// The cryptographic check of an OpenPGP signature needs the file, so [Report.CheckFile]
// does it later.
func (v *verifier) openSignatures() (string, error) {
	reused := 0
	if len(v.bundle.Signatures) == 0 && len(v.bundle.Certificates)+len(v.bundle.Earlier) == 0 {
		return "none: this evidence contains a decision, but no signature of a file", nil
	}
	for _, s := range v.bundle.Signatures {
		opened, err := v.openSignature(s)
		if err != nil {
			return "", fmt.Errorf("over %.128q: %w", s.Artifact, err)
		}
		if opened.reused {
			reused++
		}
		v.report.signatures = append(v.report.signatures, opened)
	}
	for _, c := range v.certificates {
		if !c.used {
			return "", malformed("certificate %s signs nothing", c.Fingerprint())
		}
	}
	for _, d := range v.earlier {
		if !d.used {
			return "", malformed("earlier decision at entry %d is named by no signature", d.index)
		}
	}
	detail := fmt.Sprintf("%d; each names a decision in this evidence", len(v.bundle.Signatures))
	if reused > 0 {
		detail += fmt.Sprintf(", and %d of them name an earlier decision about the same bytes", reused)
	}
	return detail, nil
}

func (v *verifier) openSignature(s Signature) (signature, error) {
	a, ok := v.bundle.Artifacts.Find(s.Artifact)
	if !ok {
		return signature{}, malformed("not an artifact of this release")
	}
	if s.Kind == attest.Authenticode {
		return v.openAuthenticode(s, a)
	}
	i := slices.IndexFunc(v.certificates, func(c certificate) bool { return c.Fingerprint() == s.Certificate })
	if i < 0 {
		return signature{}, malformed("certificate %.40q is not in the bundle", s.Certificate)
	}
	parsed, err := openpgp.ParseSignature(s.Signature)
	if err != nil {
		return signature{}, err
	}
	if parsed.IssuerFingerprint != s.Certificate {
		return signature{}, fmt.Errorf("%w: it is by %s, listed under %s", openpgp.ErrOtherKey, parsed.IssuerFingerprint, s.Certificate)
	}
	cert := &v.certificates[i]
	cert.used = true
	d := v.findNamedDecision(a, func(d *decided) bool { return d.isNamedBy(parsed, a) })
	if d == nil {
		return signature{}, fmt.Errorf("the signature's time and notations name no decision in this bundle about the artifact; it has the notations %v, and was created at %v",
			parsed.Notations, attest.At(parsed.Created))
	}
	return signature{Signature: s, certificate: cert.Certificate, holder: cert.UserIDs()[0], created: d.Decided, reused: d != &v.decided}, nil
}

// isNamedBy reports whether s has exactly the creation time and OpenPGP notations that d
// prescribes for a signature over a. For an rpm header, [ShortNotations] are accepted too.
func (d *decided) isNamedBy(s *openpgp.Signature, a attest.Artifact) bool {
	if attest.At(s.Created) != d.Decided {
		return false
	}
	if a.Derivation() == attest.DeriveRPMHeader && slices.Equal(s.Notations, ShortNotations(d.origin, d.digest)) {
		return true
	}
	return slices.Equal(s.Notations, Notations(d.origin, d.digest, d.Ground, a.SHA512))
}

// findNamedDecision returns the decision about a for which matches returns true, or nil. It
// tries the release's own decision first, then the earlier decisions, and marks a matching
// earlier decision as used.
func (v *verifier) findNamedDecision(a attest.Artifact, matches func(*decided) bool) *decided {
	if matches(&v.decided) {
		return &v.decided
	}
	for i := range v.earlier {
		if d := &v.earlier[i]; d.agreedOn(a) && matches(d) {
			d.used = true
			return d
		}
	}
	return nil
}

// checkSignatureFields checks that s names cert as its issuer, was created at decidedAt,
// and has exactly the given notations. It does not verify the signature cryptographically.
func checkSignatureFields(s *openpgp.Signature, cert *openpgp.Certificate, decidedAt attest.Time, notations []openpgp.Notation) error {
	if s.IssuerFingerprint != cert.Fingerprint() {
		return fmt.Errorf("%w: it is by %s", openpgp.ErrOtherKey, s.IssuerFingerprint)
	}
	if attest.At(s.Created) != decidedAt || !slices.Equal(s.Notations, notations) {
		return fmt.Errorf("the signature's time and notations do not name this decision; it has the notations %v, and was created at %v", s.Notations, attest.At(s.Created))
	}
	return nil
}

// checkDetached returns an error unless signature, binary or armored, equals packets, the
// signatures in the evidence. It always fails if packets is nil, as it is in a report that
// did not come from a verification. signers is used only in the error.
func checkDetached(signature, packets []byte, signers string) error {
	if bytes.HasPrefix(signature, []byte("-----BEGIN")) {
		var err error
		if signature, err = openpgp.Dearmor(signature); err != nil {
			return notVerified("detached signature", err)
		}
	}
	if packets == nil || !bytes.Equal(signature, packets) {
		return notVerified("detached signature", fmt.Errorf("it differs from the signature in the evidence, which is by %s", signers))
	}
	return nil
}

// Batch verifies many bundles against one [Trust]. It parses and verifies the trust's
// policies once, and again only for a bundle whose policies are not all among them, in
// order. The result for one bundle does not depend on the other bundles. A Batch is safe
// for concurrent use.
type Batch struct {
	trust Trust
	chain *policy.Chain // nil if the trust is invalid; each verification then reports the error

	lastCertificate atomic.Pointer[openpgp.Certificate]
}

// NewBatch returns a Batch for t. The envelopes in t must not be modified afterwards.
func NewBatch(t Trust) *Batch {
	chain, err := t.Chain()
	if err != nil {
		return &Batch{trust: t}
	}
	return &Batch{trust: t, chain: chain}
}

// Verify returns the same result as the function [Verify] does for bundle and the batch's
// trust.
func (b *Batch) Verify(bundle *Bundle) (*Report, error) {
	p := policyPath{trust: b.trust, proof: bundle.Proof}
	if b.chain != nil && hasInOrder(b.chain, bundle.Policies) {
		p.chain = b.chain.Clone()
		p.chainPreloaded = true
	}
	v := &verifier{policyPath: p, batch: b, bundle: bundle, report: &Report{set: bundle.Artifacts}}
	return v.verify()
}

// parseCertificate is [binaryCertificate] with a cache of the last result, because
// consecutive bundles usually have the same certificate. If b is nil, nothing is cached.
func (b *Batch) parseCertificate(raw []byte) (*openpgp.Certificate, error) {
	if b == nil {
		return binaryCertificate(raw)
	}
	if c := b.lastCertificate.Load(); c != nil && bytes.Equal(c.Binary(), raw) {
		return c, nil
	}
	c, err := binaryCertificate(raw)
	b.lastCertificate.Store(c)
	return c, err
}

// hasInOrder reports whether policies are well-formed, in ascending order and all in chain
// already. [policyPath.extendChain] would then neither refuse them nor add any, so it can
// be skipped.
func hasInOrder(chain *policy.Chain, policies []*attest.Envelope) bool {
	var previousSerial uint64
	for _, e := range policies {
		if e == nil || e.PayloadType != attest.PolicyType || e.Check() != nil {
			return false
		}
		v, found := chain.ByDigest(e.Digest())
		if !found || v.Serial <= previousSerial {
			return false
		}
		previousSerial = v.Serial
	}
	return true
}

package evidence

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// IndexMediaType is the media type of evidence about a repository index.
const IndexMediaType = "application/vnd.reprosign.index-evidence.v1+json"

// IndexBundle is the evidence for one signed repository index. Its JSON members have the
// order and names of docs/spec/index-evidence.md, so that the same evidence always has the
// same bytes.
type IndexBundle struct {
	Certificate []byte             `json:"certificate"`    // OpenPGP, binary
	Decision    *Sigstore          `json:"decision"`       // with its log entry
	MediaType   string             `json:"mediaType"`      // always [IndexMediaType]
	Policies    []*attest.Envelope `json:"policies"`       // oldest first; the last is the decision's
	Proof       *Proof             `json:"proof,omitzero"` // for verifiers that trust a later policy
	Request     *attest.Envelope   `json:"request"`
	Second      *IndexSigner       `json:"second,omitzero"` // nil unless two certificates have signed
	Signatures  []IndexSignature   `json:"signatures"`      // sorted by kind
}

// IndexSigner is a certificate with its signatures over an index.
type IndexSigner struct {
	Certificate []byte           `json:"certificate"` // OpenPGP, binary
	Signatures  []IndexSignature `json:"signatures"`  // sorted by kind
}

// signers returns the one or two certificates with their signatures, in the order of the policy.
func (b *IndexBundle) signers() []IndexSigner {
	all := []IndexSigner{{b.Certificate, b.Signatures}}
	if b.Second != nil {
		all = append(all, *b.Second)
	}
	return all
}

// Certificates returns the one or two signing certificates in binary form, in the order of
// the policy.
func (b *IndexBundle) Certificates() [][]byte {
	var all [][]byte
	for _, s := range b.signers() {
		all = append(all, s.Certificate)
	}
	return all
}

// Packets returns the signatures of the given kind in the form that clients download: one
// binary packet per certificate, concatenated. It returns nil if there is no such
// signature.
func (b *IndexBundle) Packets(kind attest.SignatureKind) []byte {
	var packets []byte
	for _, by := range b.signers() {
		for _, s := range by.Signatures {
			if s.Kind == kind {
				packets = append(packets, s.Signature...)
			}
		}
	}
	return packets
}

// IndexSignature is one OpenPGP signature over the index.
type IndexSignature struct {
	Kind      attest.SignatureKind `json:"kind"`
	Signature []byte               `json:"signature"` // binary packet
}

// IndexParts holds the inputs of [BuildIndex].
type IndexParts struct {
	Request     *attest.Envelope
	Policies    []*attest.Envelope // from the first to the decision's, oldest first
	Decision    Logged
	Certificate *openpgp.Certificate
	// Signatures holds one signature of each kind that the index's format needs, in any
	// order. For example, apt needs a cleartext and a detached signature.
	Signatures []IndexSignature
	// SecondCertificate and SecondSignatures are set if two certificates have signed.
	SecondCertificate *openpgp.Certificate
	SecondSignatures  []IndexSignature
}

// BuildIndex assembles an index bundle and verifies it, as [Build] does for a release. The
// index file itself is not needed.
func BuildIndex(p IndexParts) (*IndexBundle, error) {
	b, err := buildIndex(p)
	if err == nil {
		v := &indexVerifier{policyPath: builderPath(b.Policies), bundle: b, report: &IndexReport{}}
		_, err = v.verify()
	}
	if err != nil {
		return nil, fmt.Errorf("building evidence of an index: %w", err)
	}
	return b, nil
}

func buildIndex(p IndexParts) (*IndexBundle, error) {
	keys, err := readPolicies(p.Policies)
	if err != nil {
		return nil, err
	}
	if p.Decision.Envelope == nil || p.Certificate == nil {
		return nil, malformed("decision or certificate missing")
	}
	d, err := attest.ParseIndexDecision(p.Decision.Envelope.Payload)
	if err != nil {
		return nil, err
	}
	b := &IndexBundle{
		Certificate: p.Certificate.Binary(), MediaType: IndexMediaType, Policies: p.Policies, Request: p.Request,
		Signatures: slices.SortedFunc(slices.Values(p.Signatures), compareIndexSignatures),
	}
	if p.SecondCertificate != nil {
		b.Second = &IndexSigner{p.SecondCertificate.Binary(), slices.SortedFunc(slices.Values(p.SecondSignatures), compareIndexSignatures)}
	}
	if b.Decision, err = keys.newSigstore(p.Decision, d.Policy, d.Signer); err != nil {
		return nil, fmt.Errorf("decision: %w", err)
	}
	return b, b.check()
}

// ParseIndex reads an index bundle. It accepts exactly the bytes that
// [IndexBundle.Encode] writes, and verifies nothing.
func ParseIndex(data []byte) (*IndexBundle, error) {
	var b IndexBundle
	if err := decode(data, &b); err != nil {
		return nil, fmt.Errorf("parsing evidence of an index: %w", err)
	}
	return &b, nil
}

// IsIndex reports whether data claims to be evidence for a repository index rather than for a release.
func IsIndex(data []byte) bool { return hasMediaType(data, IndexMediaType) }

// Encode returns the bundle's bytes; equal bundles have equal bytes.
func (b *IndexBundle) Encode() ([]byte, error) {
	data, err := encode(b)
	if err != nil {
		return nil, fmt.Errorf("encoding evidence of an index: %w", err)
	}
	return data, nil
}

// check validates the structure of b: required members, size limits and the order of
// signatures. [VerifyIndex] checks the content.
func (b *IndexBundle) check() error {
	if b.MediaType != IndexMediaType {
		return malformed("media type %.80q, expected %q", b.MediaType, IndexMediaType)
	}
	if b.Request == nil || b.Decision == nil || b.Decision.Envelope == nil {
		return malformed("request or decision missing")
	}
	if err := checkPolicies(b.Policies); err != nil {
		return err
	}
	for _, s := range b.signers() {
		if err := s.check(); err != nil {
			return err
		}
	}
	return b.Proof.check()
}

func (by IndexSigner) check() error {
	if err := checkSize("certificate", by.Certificate, openpgp.MaxCertificate); err != nil {
		return err
	}
	if len(by.Signatures) == 0 {
		return malformed("no signature")
	}
	for i, s := range by.Signatures {
		if s.Kind != attest.Cleartext && s.Kind != attest.DetachedBinary {
			return malformed("signature of kind %.40q, expected %q or %q", s.Kind, attest.Cleartext, attest.DetachedBinary)
		}
		if i > 0 && by.Signatures[i-1].Kind >= s.Kind {
			return malformed("signature of kind %s is out of order or listed twice", s.Kind)
		}
		if err := checkSize("signature", s.Signature, openpgp.MaxSignature); err != nil {
			return err
		}
	}
	return nil
}

func compareIndexSignatures(a, b IndexSignature) int { return cmp.Compare(a.Kind, b.Kind) }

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

func (v *indexVerifier) loggedDecision() loggedDecision {
	r := v.report
	return loggedDecision{decision: v.bundle.Decision, entry: r.LogIndex, authors: []author{
		{"publisher", r.Request.Publisher, (*policy.Policy).PublisherKey},
		{"signer", r.Decision.Signer, (*policy.Policy).SignerKey},
	}}
}

// checkUnder implements [decidedCase]: it checks the decision about an index again under
// givenPolicy. That policy may be newer than v.own, under which the index was decided. It
// must admit the request, be no stricter for this index than v.own, accept the index's
// dates, and list the signing certificates. If there are witnesses, they must have seen
// the decision while v.own was in force.
//
// It checks no rebuilder keys, because the evidence of an index has no votes.
func (v *indexVerifier) checkUnder(givenPolicy *policy.Policy, witnesses policy.Witnesses, _ func(attest.VerifierKey) bool) error {
	r := v.report
	suite, index, err := givenPolicy.AdmitIndex(r.Request.Publisher, r.Request.Suite, r.Request.Index)
	if err != nil {
		return err
	}
	if !isAtLeastAsLenient(index, v.rules) {
		return fmt.Errorf("index %s has other rules", index.Name)
	}
	if err := r.format.CheckDates(indexformat.DatesOf(r.Decision), index, r.Decision.Decided); err != nil {
		return err
	}
	permitted := suite.IndexCertificates(index.Name)
	for _, fingerprint := range r.Fingerprints() {
		if !slices.ContainsFunc(permitted, func(c policy.Certificate) bool { return c.Fingerprint == fingerprint }) {
			return fmt.Errorf("certificate %s no longer signs index %s", fingerprint, index.Name)
		}
	}
	if witnesses.IsZero() {
		return nil
	}
	at, err := decisionWitnessTime(witnesses, v.bundle.Decision)
	if err != nil {
		return err
	}
	return v.own.InForce(at)
}

// isAtLeastAsLenient reports whether newer describes the same index as older, and no
// setting of newer is stricter, apart from the publishers and the limits on dates. The
// settings are compared because the evidence lacks the data to evaluate the index itself
// again.
func isAtLeastAsLenient(newer, older *policy.Index) bool {
	strictness := []attest.IndexRule{attest.IndexReport, attest.IndexNew, attest.IndexAll}
	isSubset := func(some, all []string) bool {
		return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
	}
	// A stricter rule or the comparison of Relations may not be added. The permissions
	// KeepExempted and ExemptNames, the suites in Also and the lists in Unchecked may not
	// be taken away.
	return newer.Format == older.Format && newer.PublishedAs == older.PublishedAs && newer.Architecture == older.Architecture &&
		slices.Index(strictness, newer.Rule) <= slices.Index(strictness, older.Rule) && (older.Relations || !newer.Relations) &&
		(newer.KeepExempted || !older.KeepExempted) && (newer.ExemptNames || !older.ExemptNames) &&
		isSubset(older.Also, newer.Also) && isSubset(older.Unchecked, newer.Unchecked)
}

// IndexReport is the result of verifying an [IndexBundle]. Only a report returned by
// [VerifyIndex] is usable.
//
// The decision counts the covered packages of the index: those that the log has a decision
// to sign. A covered package is called reproduced only if two builds agreed on it.
type IndexReport struct {
	Steps    []Step // the checks that passed, in order
	Request  attest.IndexRequest
	Policy   *policy.Version // policy under which the index was decided
	Pinned   *policy.Version // policy that the verifier trusts
	Decision attest.IndexDecision
	Origin   string // origin of the log
	LogIndex int64  // number of the decision's log entry
	TreeSize int64  // size of the tree that the inclusion proof is for

	Seen      attest.Time            // when the log's witnesses saw the decision; zero if there are none
	Witnesses []translog.Cosignature // a quorum of cosignatures, ordered by time

	Unwitnessed bool // too few independent witnesses vouch for the log
	Insecure    bool // the evidence depends on a policy that is marked insecure
	// Shared is true if the policy marks a signing certificate as shared with other indexes
	// or files. Clients then cannot tell from the key what a signature is for.
	Shared bool
	// Relations is true if the policy requires the dependencies, conflicts and similar
	// fields in the index to be compared with those in the packages.
	Relations bool

	signsOtherIndexes, signsFiles bool // other uses of a shared certificate

	notReproduced string // why the covered packages cannot be called reproduced

	format *indexformat.Format
	// unchecked names the package lists that the policy allows to be missing.
	unchecked []string
	signers   []indexSigner

	cleartext, detached []byte // the signatures of each kind, as concatenated packets
}

// indexSigner is an [IndexSigner] whose certificate was parsed and found in the policy.
type indexSigner struct {
	certificate *openpgp.Certificate
	signatures  []IndexSignature // one for each kind of the format, in the format's order
}

// Fingerprints returns the fingerprints of the one or two certificates that have signed, in the
// order in which the policy lists them.
func (r *IndexReport) Fingerprints() []string {
	all := make([]string, len(r.signers))
	for i, by := range r.signers {
		all[i] = by.certificate.Fingerprint()
	}
	return all
}

// IndexSummary summarizes d in a phrase that can end a sentence. It never calls packages
// reproduced, because a decision alone does not prove that; [IndexReport.Summary] can.
func IndexSummary(d attest.IndexDecision) string { return indexSummary(d, false) }

// Summary is like [IndexSummary], but calls the covered packages reproduced if
// [IndexReport.Reproduced] is true.
func (r *IndexReport) Summary() string { return indexSummary(r.Decision, r.Reproduced()) }

func indexSummary(d attest.IndexDecision, isReproduced bool) string {
	when := fmt.Sprintf("dated %v", d.Date)
	if d.Date.IsZero() {
		when = fmt.Sprintf("decided %v", d.Decided)
	}
	uncompared := ""
	if n := d.Counts.Uncompared; n > 0 {
		uncompared = " (relations of " + withCommas(n) + " not compared)"
	}
	return fmt.Sprintf("index %s of suite %s, %s; %s of %s packages %s%s; rule: %s",
		d.Index, d.Suite, when, withCommas(d.Counts.Covered), withCommas(d.Counts.Packages), coveredAs(isReproduced), uncompared, d.Rule)
}

// withCommas formats the non-negative number n with commas as thousands separators.
func withCommas(n int) string {
	digits := strconv.Itoa(n)
	var b strings.Builder
	for i := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteByte(digits[i])
	}
	return b.String()
}

// Caveats returns warnings in plain words that a user must read before relying on the
// report. Display them together with the verdict.
func (r *IndexReport) Caveats() []string {
	c := witnessCaveats(r.Unwitnessed, r.Witnesses, r.Policy, r.Pinned)
	if r.Insecure {
		c = append(c, insecureCaveat(policy.LevelLacks(&r.Policy.Policy, lacksWitnesses(r.Unwitnessed, r.Policy)), r.Policy, r.Pinned))
	}
	if r.signsOtherIndexes {
		c = append(c, "shared certificate: it signs other indexes too, and clients cannot tell these indexes apart")
	}
	if r.signsFiles {
		c = append(c, filesAndIndexes)
	}
	n := r.Decision.Counts
	if n.Covered > 0 && !r.Reproduced() {
		c = append(c, "packages may be "+policy.BuiltOnce+": "+r.notReproduced+"; the evidence of each package tells")
	}
	for _, packages := range []struct {
		what string
		n    int
	}{
		{coveredAs(r.Reproduced()) + " without a vote on their relations, which the index may state differently", n.Uncompared},
		{"exempted by the admins, not reproduced", n.Exempt},
		{"kept from the index before, not reproduced", n.Kept},
		{"new and not reproduced, as the rule permits", n.Packages - n.Covered - n.Exempt - n.Kept},
	} {
		if packages.n > 0 {
			c = append(c, "packages "+packages.what+": "+withCommas(packages.n))
		}
	}
	if len(r.unchecked) > 0 {
		c = append(c, "lists that may have been missing when the index was decided, so that nobody read them: "+strings.Join(r.unchecked, ", "))
	}
	return c
}

// CheckFile checks that file is the decided index, and verifies and returns the signatures
// over it. file may be an index file, such as a pacman database or a Release file, or an
// InRelease file, whose embedded signatures must equal those in the evidence. name is used
// only in errors. If the file is not the decided one, the error wraps [ErrNotVerified].
func (r *IndexReport) CheckFile(name string, file io.Reader) ([]FileSignature, error) {
	if r.format == nil {
		return nil, notVerified("file", errors.New("the report is not from VerifyIndex"))
	}
	content, err := io.ReadAll(io.LimitReader(file, attest.MaxIndex+1))
	if err != nil {
		return nil, fmt.Errorf("reading %q: %w", name, err)
	}
	// For an InRelease file, Unwrap separates the index from its signature. It returns a
	// file of any other kind unchanged, with a nil signature.
	content, embeddedSignature, err := r.format.Unwrap(content)
	if err != nil {
		return nil, notVerified("file", err)
	}
	if embeddedSignature != nil && !bytes.Equal(embeddedSignature, r.cleartext) {
		return nil, notVerified("file", fmt.Errorf("the signature in %q differs from the signature in the evidence", name))
	}
	decided := r.Decision.File
	found := attest.IndexFile{SHA256: sha256.Sum256(content), SHA512: sha512.Sum512(content), Size: int64(len(content))}
	if found != decided {
		return nil, notVerified("file", fmt.Errorf("the index in %q has %d bytes with SHA-256 %s; the decision has %d bytes with SHA-256 %s",
			name, found.Size, found.SHA256, decided.Size, decided.SHA256))
	}
	var valid []FileSignature
	for _, by := range r.signers {
		for i, s := range by.signatures {
			signature, err := r.format.Signatures[i].Verify(by.certificate, s.Signature, content)
			if err != nil {
				return nil, notVerified("signature", err)
			}
			valid = append(valid, FileSignature{Certificate: by.certificate.Fingerprint(), UserID: by.certificate.UserIDs()[0], Created: signature.Created})
		}
	}
	return valid, nil
}

// CheckDetached returns an error unless signature, binary or armored, equals the detached
// signature in the evidence. Use it for Release.gpg, or for the signature file of a pacman
// database.
func (r *IndexReport) CheckDetached(signature []byte) error {
	return checkDetached(signature, r.detached, strings.Join(r.Fingerprints(), " and "))
}

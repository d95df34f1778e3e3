package attest

import (
	"crypto/sha512"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/canonical"
)

// ApprovedKind is the type of object that a [SigningApproval] names.
type ApprovedKind string

// The kinds of things that can be signed by approval.
const (
	ApprovedFile ApprovedKind = "file"
	ApprovedTag  ApprovedKind = "tag" // a Git tag
)

// ApprovedKinds returns all kinds.
func ApprovedKinds() []ApprovedKind { return []ApprovedKind{ApprovedFile, ApprovedTag} }

// MaxApprovalAge is the longest time from [SigningApproval].At to [SigningApproval].Until.
const MaxApprovalAge = 30 * 24 * time.Hour

// maxOrigin is the maximum length of a log's origin, which is a host name.
const maxOrigin = 253

// isOrigin reports whether s has the length and the characters that the origin of a log may have.
func isOrigin(s string) bool { return s != "" && len(s) <= maxOrigin && isPrintableASCII(s) }

// SigningApproval permits the signing of one file or Git tag that nobody has rebuilt. Each
// approver adds a signature to the same envelope. The approval names no policy, so it stays
// valid if the policy changes while the signatures are collected. policy.Policy.Approve
// checks that enough eligible people signed it.
type SigningApproval struct {
	Kind  ApprovedKind
	Log   string // origin of the log, so that no other installation accepts it
	Suite string
	Name  string // file name (see [CheckArtifactName]) or tag name
	// Size, SHA256 and SHA512 describe the file, or Text if the approval is for a tag.
	Size   int64
	SHA256 Digest
	SHA512 Digest512
	Reason string // public explanation for human readers
	At     Time   // creation time, by the first approver's clock
	Until  Time   // the first second in which it is no longer valid, at most [MaxApprovalAge] after At

	Source string // for a tag: the project's name, as in [Request]
	Text   string // for a tag: the tag object without a signature, see [Tag]
}

// SetTag turns a into an approval of a Git tag in the project named source. It parses text
// as a tag object and derives the name, size and digests from it.
func (a *SigningApproval) SetTag(source, text string) error {
	tag, err := ParseTag(text)
	if err != nil {
		return err
	}
	a.Kind = ApprovedTag
	a.Name = tag.Name
	a.Source = source
	a.Text = text
	a.Size = int64(len(text))
	a.SHA256 = SHA256([]byte(text))
	a.SHA512 = sha512.Sum512([]byte(text))
	return nil
}

// Artifact returns the approved bytes as an artifact of the kind "file" or "tag".
func (a SigningApproval) Artifact() Artifact {
	return Artifact{Kind: string(a.Kind), Name: a.Name, SHA256: a.SHA256, SHA512: a.SHA512, Size: a.Size}
}

// Subject describes the approved object for human readers, such as "file image.iso" or "tag
// v1.2 of hello".
func (a SigningApproval) Subject() string {
	if a.Kind == ApprovedTag {
		return "tag " + a.Name + " of " + a.Source
	}
	return "file " + a.Name
}

// State returns the [State] of the approved bytes: the unfinished SHA-512 hash from which
// the signer computes a signature without having the file. delivered is the state that came
// with the request.
//
// For a file, State checks delivered against the approval and returns it. For a tag, it
// computes the state from a.Text, and delivered must be empty. If delivered is
// unacceptable, the error wraps [ErrBadState].
func (a SigningApproval) State(delivered State) (State, error) {
	if a.Kind != ApprovedTag {
		if err := delivered.Check(a.Artifact()); err != nil {
			return nil, err
		}
		return delivered, nil
	}
	if len(delivered) > 0 {
		return nil, fmt.Errorf("%w %q: a tag is delivered without a state", ErrBadState, a.Name)
	}
	h := sha512.New()
	h.Write([]byte(a.Text))
	return stateOf(h)
}

// Check returns nil if the approval is well-formed, else an error that wraps [ErrMalformed].
func (a SigningApproval) Check() error {
	if err := a.check(); err != nil {
		return fmt.Errorf("signing approval: %w", err)
	}
	return nil
}

func (a SigningApproval) check() error {
	if err := CheckName(a.Suite); err != nil {
		return fmt.Errorf("suite: %w", err)
	}
	switch {
	case !isOrigin(a.Log):
		return malformed("log %q is not a host name", clip(a.Log))
	case a.At.IsZero() || a.Reason == "":
		return malformed("time or reason missing")
	case !endsWithin(a.At, a.Until, MaxApprovalAge):
		return malformed("from %v until %v: it must end later, by at most %d days", a.At, a.Until, MaxApprovalAge/(24*time.Hour))
	}
	if err := checkReason(a.Reason); err != nil {
		return err
	}
	switch a.Kind {
	case ApprovedFile:
		if a.Source != "" || a.Text != "" {
			return malformed("only a tag has a source and a text")
		}
		return a.Artifact().check()
	case ApprovedTag:
		return a.checkTag()
	}
	return malformed("kind %q", clip(string(a.Kind)))
}

// checkTag checks that a has a source, and that its name, size and digests match a.Text.
func (a SigningApproval) checkTag() error {
	if err := checkText("source name", a.Source); err != nil {
		return err
	}
	fromText := a
	if err := fromText.SetTag(a.Source, a.Text); err != nil {
		return err
	}
	if fromText != a {
		return malformed("name, size or digests do not match the tag's text")
	}
	return nil
}

// Encode returns the approval in canonical JSON: the payload of its envelope. It fails if [SigningApproval.Check] does.
func (a SigningApproval) Encode() ([]byte, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}
	return writeStatement(a.walk)
}

// walk reads or writes a as an in-toto statement in canonical JSON.
func (a *SigningApproval) walk(w *canonical.Walk) {
	walkTime(w, beginStatement+`{"at":`, &a.At)
	canonical.Word(w, `,"kind":`, &a.Kind)
	canonical.Word(w, `,"log":`, &a.Log)
	canonical.Word(w, `,"reason":`, &a.Reason)
	canonical.Number(w, `,"size":`, &a.Size)
	if a.Kind == ApprovedTag {
		canonical.Word(w, `,"source":`, &a.Source)
	}
	canonical.Word(w, `,"suite":`, &a.Suite)
	if a.Kind == ApprovedTag {
		canonical.Word(w, `,"text":`, &a.Text)
	}
	walkTime(w, `,"until":`, &a.Until)
	w.Hex(`},"predicateType":"`+SigningApprovalType+oneSubject, a.SHA256[:])
	w.Hex(`,"sha512":`, a.SHA512[:])
	canonical.Word(w, `},"name":`, &a.Name)
	w.Text(`}]}`)
}

// Seal signs the approval as the first approver. Others add their signatures with
// [Envelope.AddSignature]. Each signature has a key id, since the payload names no author.
func (a SigningApproval) Seal(key SigningKey) (*Envelope, error) {
	e, err := sealStatement("signing approval", key.Name(), key, a.Encode)
	if err != nil {
		return nil, err
	}
	e.Signatures[0].KeyID = key.String()
	return e, nil
}

// ParseSigningApproval reads a payload and verifies no signature; policy.Policy.Approve does both.
func ParseSigningApproval(payload []byte) (SigningApproval, error) {
	return parseStatement[SigningApproval]("signing approval", payload)
}

// GroundApproval is the [Ground], or justification, of a decision about a file or Git tag
// that enough people approved but nobody rebuilt.
const GroundApproval Ground = "approval"

// ApprovedDecision is the signer's decision to sign the file or tag that a
// [SigningApproval] names. The decision determines every byte of the OpenPGP signature.
//
// Its in-toto subject is the approval, never the file, so a tool that only compares
// subjects cannot mistake it for a [Decision] about a reproduced file.
type ApprovedDecision struct {
	Signer    string    // name of the signer's key that signs this decision
	Approval  *Envelope // the SigningApproval with the approvers' signatures
	Approvers []string  // sorted names of the approvers whose signatures count
	// Threshold is the number of signatures that were required, and Eligible is the number
	// of people who were allowed to approve.
	Threshold int
	Eligible  int
	// Certificate is the fingerprint of the key that is to sign, 40 upper-case hexadecimal digits.
	Certificate string
	// Decided is when the signer evaluated the approval. It is also the creation time of the
	// OpenPGP signature.
	Decided      Time
	Policy       Digest // digest of the policy in force at the decision
	PolicySerial uint64
}

// Approved returns the approval in the decision. It is the zero value only if
// [ApprovedDecision.Check] fails.
func (d ApprovedDecision) Approved() SigningApproval {
	a, _ := d.parseApproval()
	return a
}

func (d ApprovedDecision) parseApproval() (SigningApproval, error) {
	if d.Approval == nil || d.Approval.PayloadType != StatementType {
		return SigningApproval{}, malformed("approval missing")
	}
	if err := d.Approval.Check(); err != nil {
		return SigningApproval{}, fmt.Errorf("approval: %w", err)
	}
	return ParseSigningApproval(d.Approval.Payload)
}

// Sentence returns the phrase that states the decision's ground in signatures, evidence and
// web pages, such as "approved by 2 of 3, not rebuilt". The phrase is signed, so its
// wording must never change.
func (d ApprovedDecision) Sentence() string {
	return fmt.Sprintf("approved by %d of %d, not rebuilt", len(d.Approvers), d.Eligible)
}

// Check returns nil if the decision is well-formed, else an error that wraps [ErrMalformed].
func (d ApprovedDecision) Check() error {
	if err := d.check(); err != nil {
		return fmt.Errorf("approved decision: %w", err)
	}
	return nil
}

func (d ApprovedDecision) check() error {
	if err := CheckName(d.Signer); err != nil {
		return fmt.Errorf("signer: %w", err)
	}
	if err := CheckFingerprint(d.Certificate); err != nil {
		return err
	}
	a, err := d.parseApproval()
	if err != nil {
		return err
	}
	for _, name := range d.Approvers {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("approver: %w", err)
		}
	}
	n := len(d.Approvers)
	reachesThreshold := d.Threshold >= 1 && n >= d.Threshold
	tooManyApprovers := n > d.Eligible || n > len(d.Approval.Signatures)
	switch {
	case d.Policy.IsZero() || !isPolicySerial(d.PolicySerial) || d.Decided.IsZero():
		return malformed("policy or time missing")
	case d.Decided >= a.Until:
		return malformed("decided at %v, but the approval ended at %v", d.Decided, a.Until)
	case !reachesThreshold || tooManyApprovers:
		return malformed("%d of %d approvers with %d signatures, %d required", n, d.Eligible, len(d.Approval.Signatures), d.Threshold)
	case !isAscending(d.Approvers, strings.Compare):
		return malformed("approvers are not sorted or listed twice")
	}
	return nil
}

// Encode returns the decision in canonical JSON: the payload of its envelope. It fails if [ApprovedDecision.Check] does.
func (d ApprovedDecision) Encode() ([]byte, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	return writeStatement(d.walk)
}

// walk reads or writes d as an in-toto statement in canonical JSON.
func (d *ApprovedDecision) walk(w *canonical.Walk) {
	w.Text(beginStatement + `{"approval":`)
	approval := canonical.Present(w, &d.Approval)
	approval.Walk(w)
	canonical.List(w, `,"approvers":`, &d.Approvers, func(name *string) { canonical.Word(w, "", name) })
	canonical.Word(w, `,"certificate":`, &d.Certificate)
	walkTime(w, `,"decided":`, &d.Decided)
	canonical.Number(w, `,"eligible":`, &d.Eligible)
	w.Text(`,"ground":"` + string(GroundApproval) + `"`)
	w.Hex(`,"policy":`, d.Policy[:])
	canonical.Number(w, `,"policySerial":`, &d.PolicySerial)
	canonical.Word(w, `,"signer":`, &d.Signer)
	canonical.Number(w, `,"threshold":`, &d.Threshold)
	// The subject follows from the embedded approval, so parsing only compares it.
	subject := approval.Digest()
	w.HexAgain(`},"predicateType":"`+ApprovedDecisionType+oneSubject+`"`, subject[:])
	w.Text(`},"name":"approval"}]}`)
}

// Seal signs the decision with the signer's statement key.
func (d ApprovedDecision) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("approved decision", d.Signer, key, d.Encode)
}

// ParseApprovedDecision reads a payload and verifies no signature.
func ParseApprovedDecision(payload []byte) (ApprovedDecision, error) {
	return parseStatement[ApprovedDecision]("approved decision", payload)
}

// OpenApprovedDecision verifies the signature with the statement key of the signer that the
// decision names, and returns the decision. It does not verify the approvers' signatures;
// policy.Policy.Approve does.
func OpenApprovedDecision(e *Envelope, signers Keys) (ApprovedDecision, error) {
	return openStatement("approved decision", e, ParseApprovedDecision, func(d ApprovedDecision) string { return d.Signer }, signers)
}

// ApprovedSigned is the signer's statement that the signing device (HSM) made the single
// signature that an [ApprovedDecision] allows. It is logged, so that monitors can compare
// the log with the HSM's signature count.
type ApprovedSigned struct {
	Signer      string
	Decision    Digest
	LogIndex    int64  // number of the decision's log entry, from 0
	Certificate string // fingerprint of the signing key, 40 upper-case hexadecimal digits
	Signature   Digest // SHA-256 of the signature's binary packet
}

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (s ApprovedSigned) Check() error {
	if err := CheckName(s.Signer); err != nil {
		return fmt.Errorf("approved signed: signer: %w", err)
	}
	if err := CheckFingerprint(s.Certificate); err != nil {
		return fmt.Errorf("approved signed: %w", err)
	}
	if s.Decision.IsZero() || !isLogIndex(s.LogIndex) || s.Signature.IsZero() {
		return fmt.Errorf("approved signed: %w", malformed("decision, log index or signature missing"))
	}
	return nil
}

// Encode returns the statement in canonical JSON: the payload of its envelope. It fails if [ApprovedSigned.Check] does.
func (s ApprovedSigned) Encode() ([]byte, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	return writeStatement(s.walk)
}

// walk reads or writes s as an in-toto statement in canonical JSON.
func (s *ApprovedSigned) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"certificate":`, &s.Certificate)
	canonical.Number(w, `,"logIndex":`, &s.LogIndex)
	w.Hex(`,"signature":`, s.Signature[:])
	canonical.Word(w, `,"signer":`, &s.Signer)
	w.Hex(`},"predicateType":"`+ApprovedSignedType+oneSubject, s.Decision[:])
	w.Text(`},"name":"decision"}]}`)
}

// Seal signs the statement with the signer's statement key.
func (s ApprovedSigned) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("approved signed", s.Signer, key, s.Encode)
}

// ParseApprovedSigned reads a payload and verifies no signature; [OpenApprovedSigned] does both.
func ParseApprovedSigned(payload []byte) (ApprovedSigned, error) {
	return parseStatement[ApprovedSigned]("approved signed", payload)
}

// OpenApprovedSigned verifies the signature with the statement key of the signer that the
// statement names, and returns the statement.
func OpenApprovedSigned(e *Envelope, signers Keys) (ApprovedSigned, error) {
	return openStatement("approved signed", e, ParseApprovedSigned, func(s ApprovedSigned) string { return s.Signer }, signers)
}

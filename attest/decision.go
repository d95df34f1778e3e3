package attest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Ground is the reason for which a signature is allowed.
type Ground string

// GroundQuorum says that enough operators built the same files.
const GroundQuorum Ground = "quorum"

// Decision says that the artifacts of a release may be signed: a SLSA Verification
// Summary Attestation v1, signed by the signer. Decision, artifact and certificate
// together determine every byte of the OpenPGP signature.
type Decision struct {
	Signer  string // name of the statement key
	Release Digest // the release id
	Request Digest
	// Policy and PolicySerial name the policy that was in force at the opening and for
	// the decision.
	Policy       Digest
	PolicySerial uint64
	// Decided is when the signer evaluated the votes. It is also the creation time of the
	// OpenPGP signatures.
	Decided   Time
	Ground    Ground
	Set       Digest   // see [Artifacts.SetDigest]
	Artifacts []Agreed // with the derived values, see [Decision.Files]
	// Threshold is how many of the Operators had to agree.
	Threshold int
	Operators int
	// Votes are the digests of all accepted votes and reports, sorted.
	Votes []Digest
	// Blind says that the artifacts were not public while the rebuilders built them, so
	// that no vote can be a copy.
	Blind bool
	// Reproduced adds the level SLSA_BUILD_REPRODUCED of SLSA 1.2: two or more operators
	// built the artifacts, each with provenance. Only some policies ask for it.
	Reproduced bool
}

// Agreed is an artifact in a decision. Its kind and size are not repeated there, since
// the set digest covers them.
type Agreed struct {
	Name   string
	SHA256 Digest
	SHA512 Digest512
}

// MaxVotes is the largest number of votes and reports in a decision.
const MaxVotes = 1024

// SLSA names things by URIs. A digest or a policy's serial follows each of these prefixes.
const (
	releaseURI   = "urn:reprosign:release:"
	statementURI = "urn:reprosign:statement:"
	policyURI    = "urn:reprosign:policy:"
)

// slsaLevel returns the verdict as a custom level of SLSA.
func (d Decision) slsaLevel() string {
	return fmt.Sprintf("REPROSIGN_REPRODUCED_%d_OF_%d", d.Threshold, d.Operators)
}

// AgreedOf returns the artifacts of a set in the form that a decision holds.
func AgreedOf(set Artifacts) []Agreed {
	out := make([]Agreed, len(set))
	for i, a := range set {
		out[i] = Agreed{a.Name, a.SHA256, a.SHA512}
	}
	return out
}

// Check returns nil if the decision is well-formed, else an error that wraps [ErrMalformed].
func (d Decision) Check() error {
	if err := CheckName(d.Signer); err != nil {
		return fmt.Errorf("decision: signer: %w", err)
	}
	for what, digest := range map[string]Digest{"release": d.Release, "request": d.Request, "policy": d.Policy, "artifact set": d.Set} {
		if digest.IsZero() {
			return fmt.Errorf("decision: %w", malformed("%s missing", what))
		}
	}
	if d.Ground != GroundQuorum {
		return fmt.Errorf("decision: %w", malformed("ground %q", clip(string(d.Ground))))
	}
	if !isPolicySerial(d.PolicySerial) || d.Decided.IsZero() {
		return fmt.Errorf("decision: %w", malformed("policy serial or time missing"))
	}
	if d.Threshold < 1 || d.Operators < d.Threshold || d.Operators > MaxVotes {
		return fmt.Errorf("decision: %w", malformed("%d of %d operators", d.Threshold, d.Operators))
	}
	votesInRange := len(d.Votes) >= d.Threshold && len(d.Votes) <= MaxVotes
	if !votesInRange || !slices.IsSortedFunc(d.Votes, compareDigests) {
		return fmt.Errorf("decision: %w", malformed("%d votes, or unsorted", len(d.Votes)))
	}
	for i, v := range d.Votes {
		repeated := i > 0 && v == d.Votes[i-1]
		if v.IsZero() || repeated {
			return fmt.Errorf("decision: %w", malformed("a vote is listed twice or empty"))
		}
	}
	if d.Reproduced && len(d.Votes) < 2 {
		return fmt.Errorf("decision: %w", malformed("reproduced by a single vote"))
	}
	if err := checkMemberCount("artifacts", d.Artifacts, func(a Agreed) string { return a.Name }); err != nil {
		return fmt.Errorf("decision: %w", err)
	}
	for i, a := range d.Artifacts {
		if err := checkMemberName(a.Name); err != nil {
			return fmt.Errorf("decision: %w", err)
		}
		digestMissing := a.SHA256.IsZero() || a.SHA512.IsZero()
		outOfOrder := i > 0 && d.Artifacts[i-1].Name >= a.Name
		if digestMissing || outOfOrder {
			return fmt.Errorf("decision: %w", malformed("artifact %q has no digest or is not sorted by name", a.Name))
		}
	}
	return nil
}

func compareDigests(a, b Digest) int { return bytes.Compare(a[:], b[:]) }

// SortDigests sorts digests as statements require it: by their bytes.
func SortDigests(d []Digest) { slices.SortFunc(d, compareDigests) }

// Decides returns nil if the decision is about exactly this artifact set.
func (d Decision) Decides(set Artifacts) error {
	digest, err := set.SetDigest()
	if err != nil {
		return err
	}
	if digest != d.Set || !slices.Equal(AgreedOf(set), d.Artifacts) {
		return errors.New("decision is about another artifact set")
	}
	return nil
}

// Encode returns the decision in canonical JSON: the payload of its envelope. It fails if [Decision.Check] does.
func (d Decision) Encode() ([]byte, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	return writeStatement(d.walk)
}

// walk reads or writes the decision. Some values occur twice: once where SLSA defines a member for
// them, and once in the member "reprosign". A parser accepts the statement only if both agree.
func (d *Decision) walk(w *canonical.Walk) {
	canonical.List(w, beginStatement+`{"inputAttestations":`, &d.Votes, func(vote *Digest) {
		w.Hex(`{"digest":{"sha256":`, vote[:])
		w.HexAgain(`},"uri":"`+statementURI, vote[:])
		w.Text(`}`)
	})
	w.Hex(`,"policy":{"digest":{"sha256":`, d.Policy[:])
	canonical.Number(w, `},"uri":"`+policyURI, &d.PolicySerial)
	w.Hex(`"},"reprosign":{"artifactSet":`, d.Set[:])
	w.Truth(`,"blind":`, &d.Blind)
	canonical.Word(w, `,"ground":`, &d.Ground)
	canonical.Number(w, `,"operators":`, &d.Operators)
	w.Text(`,"policySerial":`)
	w.Spelling(strconv.AppendUint(nil, d.PolicySerial, 10))
	w.Hex(`,"release":`, d.Release[:])
	w.Hex(`,"request":`, d.Request[:])
	canonical.Number(w, `,"threshold":`, &d.Threshold)
	w.HexAgain(`},"resourceUri":"`+releaseURI, d.Release[:])
	walkTime(w, `,"timeVerified":`, &d.Decided)
	w.Text(`,"verificationResult":"PASSED","verifiedLevels":["`)
	w.Text(d.slsaLevel())
	w.Mark(`","SLSA_BUILD_REPRODUCED`, &d.Reproduced)
	canonical.Word(w, `"],"verifier":{"id":`, &d.Signer)
	canonical.List(w, `}},"predicateType":"`+DecisionType+`","subject":`, &d.Artifacts, func(a *Agreed) {
		w.Hex(`{"digest":{"sha256":`, a.SHA256[:])
		w.Hex(`,"sha512":`, a.SHA512[:])
		canonical.Word(w, `},"name":`, &a.Name)
		w.Text(`}`)
	})
	w.Text(`}`)
}

// Seal signs the decision with a statement key.
func (d Decision) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("decision", d.Signer, key, d.Encode)
}

// ParseDecision reads a payload and verifies no signature; [OpenDecision] does both.
func ParseDecision(payload []byte) (Decision, error) {
	return parseStatement[Decision]("decision", payload)
}

// OpenDecision verifies the signature with the statement key of the signer that the
// decision names, and returns the decision.
func OpenDecision(e *Envelope, signers Keys) (Decision, error) {
	return openStatement("decision", e, ParseDecision, func(d Decision) string { return d.Signer }, signers)
}

// SignatureKind is the form of a signature.
type SignatureKind string

// The kinds of signatures.
const (
	// DetachedBinary is an OpenPGP signature of type 0x00 over a file's bytes.
	DetachedBinary SignatureKind = "detached-binary"
	// Cleartext is an OpenPGP signature of type 0x01 over a file's text, as in apt's
	// InRelease. Only repository indexes have one.
	Cleartext SignatureKind = "cleartext"
	// Authenticode is a PKCS #7 signature over the Authenticode digest of an EFI program.
	Authenticode SignatureKind = "authenticode"
)

// SignatureKindOf returns the kind of the signatures that a certificate makes in a release.
func SignatureKindOf(fingerprint string) SignatureKind {
	if IsX509(fingerprint) {
		return Authenticode
	}
	return DetachedBinary
}

// Signs reports whether the member of a set with this name gets signatures of kind k. Files and rpm
// headers get [DetachedBinary], Authenticode digests get [Authenticode], and relations get none.
func (k SignatureKind) Signs(name string) bool {
	_, d := SplitDerived(name)
	switch k {
	case DetachedBinary:
		return d == "" || d == DeriveRPMHeader
	case Authenticode:
		return d == DeriveAuthenticode
	default:
		return false
	}
}

// SignaturesMade says that the HSM made these signatures after a decision. The signer
// signs it, once for each release and certificate. It is logged, so that monitors can
// compare the log with the number of signatures that the HSM counts.
type SignaturesMade struct {
	Signer      string
	Release     Digest
	Decision    Digest
	LogIndex    int64  // number of the decision's log entry, from 0
	Certificate string // see [CheckFingerprint], or for [Authenticode] see [CheckX509Fingerprint]
	Kind        SignatureKind
	Signatures  []ArtifactSignature // in the order of the artifact set
}

// ArtifactSignature is the signature of one artifact.
type ArtifactSignature struct {
	Artifact  string    // its name
	SHA512    Digest512 // of the artifact
	Signature Digest    // of the binary OpenPGP packet, or of the PKCS #7 structure
}

// Check returns nil if the statement is well-formed, else an error that wraps [ErrMalformed].
func (m SignaturesMade) Check() error {
	if err := CheckName(m.Signer); err != nil {
		return fmt.Errorf("signatures made: signer: %w", err)
	}
	if err := CheckFingerprint(m.Certificate); err != nil && !IsX509(m.Certificate) {
		return fmt.Errorf("signatures made: %w", err)
	}
	namesDecision := !m.Release.IsZero() && !m.Decision.IsZero() && isLogIndex(m.LogIndex)
	if !namesDecision || m.Kind != SignatureKindOf(m.Certificate) {
		return fmt.Errorf("signatures made: %w", malformed("release, decision, log index or kind missing"))
	}
	if err := checkMemberCount("signatures", m.Signatures, func(s ArtifactSignature) string { return s.Artifact }); err != nil {
		return fmt.Errorf("signatures made: %w", err)
	}
	for i, s := range m.Signatures {
		if err := checkMemberName(s.Artifact); err != nil {
			return fmt.Errorf("signatures made: %w", err)
		}
		if !m.Kind.Signs(s.Artifact) {
			return fmt.Errorf("signatures made: %w", malformed("%q gets no signature of kind %s", s.Artifact, m.Kind))
		}
		digestMissing := s.SHA512.IsZero() || s.Signature.IsZero()
		outOfOrder := i > 0 && m.Signatures[i-1].Artifact >= s.Artifact
		if digestMissing || outOfOrder {
			return fmt.Errorf("signatures made: %w", malformed("signature of %q has no digest or is not sorted by name", s.Artifact))
		}
	}
	return nil
}

// isLogIndex reports whether a log entry can have this number.
func isLogIndex(index int64) bool { return index >= 0 && index <= maxSerial }

// Encode returns the statement in canonical JSON: the payload of its envelope. It fails if [SignaturesMade.Check] does.
func (m SignaturesMade) Encode() ([]byte, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	return writeStatement(m.walk)
}

func (m *SignaturesMade) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"certificate":`, &m.Certificate)
	canonical.Word(w, `,"kind":`, &m.Kind)
	canonical.Number(w, `,"logIndex":`, &m.LogIndex)
	w.Hex(`,"release":`, m.Release[:])
	canonical.List(w, `,"signatures":`, &m.Signatures, func(s *ArtifactSignature) {
		canonical.Word(w, `{"artifact":`, &s.Artifact)
		w.Hex(`,"artifactSHA512":`, s.SHA512[:])
		w.Hex(`,"signature":`, s.Signature[:])
		w.Text(`}`)
	})
	canonical.Word(w, `,"signer":`, &m.Signer)
	w.Hex(`},"predicateType":"`+SignaturesMadeType+oneSubject, m.Decision[:])
	w.Text(`},"name":"decision"}]}`)
}

// Seal signs the statement with a statement key.
func (m SignaturesMade) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("signatures made", m.Signer, key, m.Encode)
}

// ParseSignaturesMade reads a payload and verifies no signature; [OpenSignaturesMade] does both.
func ParseSignaturesMade(payload []byte) (SignaturesMade, error) {
	return parseStatement[SignaturesMade]("signatures made", payload)
}

// OpenSignaturesMade verifies the signature with the statement key of the signer that the
// statement names, and returns the statement.
func OpenSignaturesMade(e *Envelope, signers Keys) (SignaturesMade, error) {
	return openStatement("signatures made", e, ParseSignaturesMade, func(m SignaturesMade) string { return m.Signer }, signers)
}

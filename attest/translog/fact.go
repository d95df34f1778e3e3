package translog

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// MaxFact is the size limit of an encoded fact in bytes. The largest facts describe a policy,
// because they contain the whole policy, or a decision about 1,024 artifacts.
const MaxFact = attest.MaxEnvelope + 64<<10

// Kind is the kind of a log entry.
type Kind string

// The kinds of entries. An opening starts a release. A record is a statement with which a
// coordinator logs the envelopes of other parties, such as a policy or a withdrawal. Its
// entry has the kind that matches its [attest.RecordKind].
const (
	KindOpening    Kind = "opening"
	KindDecision   Kind = "decision"
	KindSignatures Kind = "signatures-made"
	// KindIndexDecision and KindIndexSigned are about repository indexes.
	KindIndexDecision Kind = "index-decision"
	KindIndexSigned   Kind = "index-signed"
	// KindApprovedDecision and KindApprovedSigned are about files and Git tags that people
	// approved and nobody rebuilt.
	KindApprovedDecision Kind = "approved-decision"
	KindApprovedSigned   Kind = "approved-signed"
	// KindRevocation is the revocation of an OpenPGP key.
	KindRevocation Kind = "revocation"

	KindPolicy       = Kind(attest.RecordPolicy)
	KindWithdrawal   = Kind(attest.RecordWithdrawal)
	KindEquivocation = Kind(attest.RecordEquivocation)
	KindComplaint    = Kind(attest.RecordComplaint)
	// KindApproval is a statement by the admins that grants an exemption or a rollback, or
	// lifts withdrawals. It is unrelated to KindApprovedDecision.
	KindApproval = Kind(attest.RecordApproval)
	// KindForeign marks an entry that could not be authenticated as a statement by a party
	// in the policies.
	KindForeign Kind = "foreign"
)

// Fact is the result of verifying one entry: the part that a [Follower] needs to keep.
// Store the facts to rebuild the same follower later without the entries; see
// [Follower.Learn]. Stored facts stay valid when the caller pins (trusts) another policy of
// the same chain, except as described at [Fact.MayBePolicy].
type Fact struct {
	Leaf      attest.Digest `json:"leaf"` // hash of the leaf
	Kind      Kind          `json:"kind"`
	Statement attest.Digest `json:"statement,omitzero"` // digest of the statement; zero if foreign
	// Problem describes the rule that the entry breaks, or is "" for a valid entry. The
	// follower does not apply an entry with a problem, but it remembers a rejected decision
	// and a conflict between two policies.
	Problem string `json:"problem,omitzero"`
	// Late is set for a decision that was accepted although its policy had ended, and
	// describes how the policy ended. Sign nothing under a late decision.
	//
	// Earlier coordinator versions could log a late decision by accident, so it still keeps
	// its file names and its position among the decisions about an index (docs/spec/log.md,
	// "Late decisions"). A decision about an approved file or tag can be late too, but then
	// reserves no name.
	Late string `json:"late,omitzero"`

	// At most one of the following fields is set, depending on Kind.
	Opening    *OpeningFact    `json:"opening,omitzero"`
	Decision   *DecisionFact   `json:"decision,omitzero"`
	Signatures *SignaturesFact `json:"signatures,omitzero"`
	Record     *RecordFact     `json:"record,omitzero"`
	Index      *IndexFact      `json:"index,omitzero"`
	Approved   *ApprovedFact   `json:"approved,omitzero"`
	Revocation *RevocationFact `json:"revocation,omitzero"`
	Loss       *attest.Lost    `json:"loss,omitzero"`
}

// ApprovedFact is a statement about an approved file or Git tag. Payload is the statement
// as it was logged.
type ApprovedFact struct {
	Payload []byte `json:"payload"`
}

// IndexFact is a statement about a repository index. Payload is the statement as it was
// logged.
type IndexFact struct {
	Payload []byte `json:"payload"`
}

// OpeningFact is the opening of a release, with some fields of the publisher's request. The
// release id is [Fact].Statement.
type OpeningFact struct {
	Request   attest.Digest `json:"request"`
	Policy    attest.Digest `json:"policy"`
	Attempt   int           `json:"attempt"`
	Publisher string        `json:"publisher"`
	Suite     string        `json:"suite"`
	Source    string        `json:"source"`
	Version   string        `json:"version,omitzero"` // of the source; absent in facts that older programs stored
	// Tag and Commit are set for a release from Git. Like Version, they are absent in older facts.
	Tag    string `json:"tag,omitzero"`
	Commit string `json:"commit,omitzero"`
}

// DecisionFact is a signer's decision to sign the artifacts of a release. Ground says why
// it may sign, and Set is the digest of the artifact set.
type DecisionFact struct {
	Release   attest.Digest `json:"release"`
	Signer    string        `json:"signer"`
	Decided   attest.Time   `json:"decided"`
	Ground    attest.Ground `json:"ground"`
	Set       attest.Digest `json:"set"`
	Artifacts []NamedBytes  `json:"artifacts"`
}

// NamedBytes is an artifact in a decision.
type NamedBytes struct {
	Name   string           `json:"name"`
	SHA256 attest.Digest    `json:"sha256"`
	SHA512 attest.Digest512 `json:"sha512"`
}

// SignaturesFact is a signer's statement that it has made Count signatures under a
// decision.
type SignaturesFact struct {
	Release     attest.Digest `json:"release"`
	Decision    attest.Digest `json:"decision"`
	Certificate string        `json:"certificate"`
	Count       int           `json:"count"`
}

// RecordFact is a record. Bodies holds the digests of the envelopes that it logs. Which
// other fields are set depends on its kind.
type RecordFact struct {
	Bodies  []attest.Digest `json:"bodies"`
	Release attest.Digest   `json:"release,omitzero"`
	// By is the author of a withdrawal or a complaint. For an equivocation it is a rebuilder
	// of the operator that voted twice.
	By string `json:"by,omitzero"`
	// Role, OnlyRelease and File are fields of a withdrawal, see [attest.Withdrawal].
	Role        attest.Role   `json:"role,omitzero"`
	OnlyRelease bool          `json:"onlyRelease,omitzero"`
	File        attest.Digest `json:"file,omitzero"`
	// Withdrawal is the signed withdrawal, which a signer can resubmit to the log after a
	// restore. It is absent in facts that older programs stored.
	Withdrawal *attest.Envelope `json:"withdrawal,omitzero"`
	// Lifts holds what an approval lifts: the digests of withdrawals, whose files may then
	// be signed again, and the IDs of items lost in a restore, which then no longer apply.
	Lifts []attest.Digest `json:"lifts,omitzero"`
	// Exempts are the SHA-256 of files that an approval exempts from the rules of repository
	// indexes. The exemption was signed at At and ends at Until.
	Exempts []attest.Digest  `json:"exempts,omitzero"`
	At      attest.Time      `json:"at,omitzero"`
	Until   attest.Time      `json:"until,omitzero"`
	Policy  *attest.Envelope `json:"policy,omitzero"`
	// Suite and Packages come from an [attest.NameExemption], which also sets At and Until.
	Suite    string   `json:"suite,omitzero"`
	Packages []string `json:"packages,omitzero"`
	// Rollback is a signed [attest.Rollback], which also sets At and Until.
	Rollback *attest.Envelope `json:"rollback,omitzero"`
	// Admins names the admins who signed an exemption or a rollback. It is absent in
	// facts that older programs stored.
	Admins []string `json:"admins,omitzero"`
	// KnownTypes is set for a rejected approval. It is the number of approval types that
	// the reading program supported; see [Fact.MayBeNewerApproval]. It is absent in facts
	// that older programs stored.
	KnownTypes int `json:"knownTypes,omitzero"`
	// Contradicts is true if the record proves that the admins signed two different
	// policies with the same serial.
	Contradicts bool `json:"contradicts,omitzero"`
}

// MayBeNewerApproval reports whether f is an approval that was rejected by an older
// program, which supported fewer approval types than this one. The entry may be valid after
// all, so a caller that has stored such a fact must read the log again.
func (f *Fact) MayBeNewerApproval() bool {
	isRejected := f.Kind == KindApproval && f.Problem != ""
	return isRejected && f.Record != nil && f.Record.KnownTypes < approvalTypes
}

// MayBePolicy reports whether the entry is a rejected policy or a foreign entry. It may
// then be a policy that only its own admins signed, which becomes valid once the caller
// pins it. Read the log again if MayBePolicy is true for a stored fact, the pinned policy
// has changed, and [Follower.Pending] returns an error.
func (f *Fact) MayBePolicy() bool {
	return f.Problem != "" && (f.Kind == KindPolicy || f.Kind == KindForeign)
}

// Encode returns the fact in canonical JSON, which has no line breaks.
func (f *Fact) Encode() ([]byte, error) {
	data, err := attest.MarshalCanonical(f)
	if err != nil {
		return nil, fmt.Errorf("encoding fact: %w", err)
	}
	if len(data) > MaxFact {
		return nil, malformed("fact of %d bytes, at most %d allowed", len(data), MaxFact)
	}
	return data, nil
}

// ParseFact parses the output of [Fact.Encode]. Facts are not signed, so parse only facts
// from your own trusted storage.
func ParseFact(data []byte) (Fact, error) {
	var f Fact
	if err := attest.UnmarshalStrict(data, MaxFact, &f); err != nil {
		return Fact{}, fmt.Errorf("parsing fact: %w", err)
	}
	return f, nil
}

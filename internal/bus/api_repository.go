package bus

import "github.com/reprosign/reprosign/attest"

// MaxPiece is the size of a file's pieces in bytes. Messages have a limited size, so files
// travel over the bus in pieces. The last piece may be smaller.
const MaxPiece = 640 << 10

// MaxRepositoryFiles bounds the files that a submission names.
const MaxRepositoryFiles = 4096

// RepositoryFile identifies a file that travels over the bus, such as a package list of a
// repository index or a source file of a release request.
type RepositoryFile struct {
	SHA256 attest.Digest `json:"sha256"`
	Size   int64         `json:"size"` // bytes, at least 1
}

// Pieces returns how many pieces the file travels in.
func (f RepositoryFile) Pieces() int { return int((f.Size + MaxPiece - 1) / MaxPiece) }

// PieceOf names a piece of a file; the first one has number 0.
type PieceOf struct {
	File   RepositoryFile `json:"file"`
	Number int            `json:"number"`
}

// length returns how many bytes the piece has, 0 if there is no such piece.
func (p PieceOf) length() int64 {
	if p.File.Size < 1 || p.Number < 0 || p.Number >= p.File.Pieces() {
		return 0
	}
	return min(MaxPiece, p.File.Size-int64(p.Number)*MaxPiece)
}

// Piece carries one piece of a file to the coordinators. Its data is unverified, because
// the digest covers the whole file.
type Piece struct {
	PieceOf `json:",inline"`

	Data []byte `json:"data"`
}

// Check returns an error unless the file has a piece with this number, and Data has that
// piece's length.
func (p *Piece) Check() *Error {
	if n := p.length(); n == 0 || int64(len(p.Data)) != n {
		return Errorf(KindInvalid, "piece %d of a file of %d bytes has %d bytes, must have %d", p.Number, p.File.Size, len(p.Data), n)
	}
	return nil
}

// IndexSubmission is a request to sign a repository index.
type IndexSubmission struct {
	Request *attest.Envelope `json:"request"`
	// Files are the files that the signer reads: the index file, every package list in
	// every available form, and each rpm package whose entry is not in the last signed
	// index.
	Files []RepositoryFile `json:"files"`
	// Check requests only the signer's verdict: the request is not stored, decided or
	// signed.
	Check bool `json:"check,omitzero"`
	// Continues makes a new request conditional: it is not stored if another request for
	// the index is waiting, or if another request than the one that Continues names was
	// signed last.
	Continues *IndexBase `json:"continues,omitzero"`
}

// IndexBase identifies the index that the publisher believes was signed last.
type IndexBase struct {
	Request attest.Digest `json:"request,omitzero"` // zero if no index was signed
}

// IndexPiece names a piece of a signed index, or of one of its lists of packages.
type IndexPiece struct {
	Request attest.Digest `json:"request"` // of the index
	PieceOf `json:",inline"`
}

// IndexName names an index of the policy.
type IndexName struct {
	Suite string `json:"suite"`
	Index string `json:"index"`
}

// IndexSubmitted is the reply to an [IndexSubmission].
type IndexSubmitted struct {
	Request attest.Digest `json:"request"`
	// Missing lists the files that the coordinators do not have completely. The submission
	// has no effect until the publisher uploads their pieces and submits again.
	Missing []attest.Digest `json:"missing,omitzero"`
	Verdict *IndexVerdict   `json:"verdict,omitzero"` // set only if the submission has Check
	// Ahead identifies the other request that prevented a submission with Continues from
	// being stored.
	Ahead attest.Digest `json:"ahead,omitzero"`
}

// IndexVerdict is the result of the signer's evaluation of an index. The numbers count the
// packages that the index lists.
type IndexVerdict struct {
	// Rule says which packages must be covered, which means that the log has a decision to
	// sign their files.
	Rule     attest.IndexRule `json:"rule"`
	Packages int              `json:"packages"`
	Covered  int              `json:"covered"`
	// Exempt counts the uncovered packages that the admins have permitted.
	Exempt int `json:"exempt"`
	// Kept counts the other uncovered packages that may stay because the last signed index
	// had them.
	Kept    int `json:"kept"`
	Refused int `json:"refused"` // packages that must not be listed
	// Uncompared counts the covered packages whose dependencies could not be compared with
	// the index, as in [attest.Counts].
	Uncompared int `json:"uncompared,omitzero"`
	// Problems lists the first packages that must not be listed. Uncovered lists the first
	// packages that may be listed although nothing covers them. Each item includes the
	// reason.
	Problems  []string `json:"problems,omitzero"`
	Uncovered []string `json:"uncovered,omitzero"`
	// UncomparedFiles are the paths of the first packages that Uncompared counts.
	UncomparedFiles []string `json:"uncomparedFiles,omitzero"`
}

// IndexTask is a request to the signer about a repository index. It requests a decision or,
// if Decision is set, the signatures.
type IndexTask struct {
	Request  *attest.Envelope `json:"request"`
	Check    bool             `json:"check,omitzero"`    // request only the verdict
	Decision attest.Digest    `json:"decision,omitzero"` // a decision that is in the log
}

// IndexAnswer is the signer's reply to an [IndexTask] that requests a verdict or a
// decision. Decision is the signed decision. It is nil if the index must not be signed, or
// if the task has Check set.
type IndexAnswer struct {
	Verdict  IndexVerdict     `json:"verdict"`
	Decision *attest.Envelope `json:"decision,omitzero"`
}

// States of a requested index.
const (
	IndexWaiting = "waiting" // for the signer's decision, its place in the log, or the signatures
	IndexSigned  = "signed"
	IndexRefused = "refused" // it will not be signed
)

// IndexStatus is the status of a requested index.
type IndexStatus struct {
	Request    attest.Digest     `json:"request"`
	Publisher  string            `json:"publisher"`
	Suite      string            `json:"suite"`
	Index      string            `json:"index"`
	SHA256     attest.Digest     `json:"sha256"`
	State      string            `json:"state"`
	Reason     string            `json:"reason"`         // why it is in this state, in one sentence
	Code       Code              `json:"code,omitempty"` // of a refusal
	Verdict    *IndexVerdict     `json:"verdict,omitzero"`
	Requested  attest.Time       `json:"requested"`
	LogIndex   *int64            `json:"logIndex,omitzero"` // of the decision
	Signatures []SignatureStatus `json:"signatures,omitzero"`
}

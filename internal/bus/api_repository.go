package bus

import "github.com/reprosign/reprosign/attest"

// MaxPiece is the size of a file's pieces in bytes; the last one may be smaller.
const MaxPiece = 640 << 10

// MaxRepositoryFiles bounds the files that a submission names.
const MaxRepositoryFiles = 4096

// RepositoryFile is a file that belongs to a repository index, or to a release request.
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

// Piece brings a piece of a file to the coordinators. Nobody has compared it with
// the digest: that takes the whole file.
type Piece struct {
	PieceOf `json:",inline"`

	Data []byte `json:"data"`
}

// Check reports why the piece cannot be one.
func (p *Piece) Check() *Error {
	if n := p.length(); n == 0 || int64(len(p.Data)) != n {
		return Errorf(KindInvalid, "piece %d of a file of %d bytes has %d bytes, must have %d", p.Number, p.File.Size, len(p.Data), n)
	}
	return nil
}

// IndexSubmission asks to have a repository index signed.
type IndexSubmission struct {
	Request *attest.Envelope `json:"request"`
	// Files are all that the signer reads: the index file, every list of packages in every form
	// that is there, and each rpm package whose entry the last signed index lacks.
	Files []RepositoryFile `json:"files"`
	// Check asks for the verdict alone: nothing is stored, decided or signed.
	Check bool `json:"check,omitzero"`
	// Continues makes the request conditional: it is not stored while another request for the index
	// waits, or if another index was signed last. Older coordinators refuse it, as [KindInvalid].
	Continues *IndexBase `json:"continues,omitzero"`
}

// IndexBase names the index that the publisher takes for the last signed one.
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

// IndexSubmitted answers an [IndexSubmission].
type IndexSubmitted struct {
	Request attest.Digest `json:"request"`
	// Missing are the files that the coordinators do not have whole. Bring their
	// pieces and submit again; until then nothing happens.
	Missing []attest.Digest `json:"missing,omitzero"`
	Verdict *IndexVerdict   `json:"verdict,omitzero"` // if it was only to be checked
	// Ahead is the other request because of which a submission with Continues was not stored.
	Ahead attest.Digest `json:"ahead,omitzero"`
}

// IndexVerdict is what the signer makes of an index.
type IndexVerdict struct {
	Rule     attest.IndexRule `json:"rule"`
	Packages int              `json:"packages"`
	Covered  int              `json:"covered"`
	Exempt   int              `json:"exempt"`
	Kept     int              `json:"kept"`
	Refused  int              `json:"refused"` // that must not be listed
	// Uncompared is as in [attest.Counts]. It is absent under every policy that older programs can read.
	Uncompared int `json:"uncompared,omitzero"`
	// Problems and Uncovered are the first packages that must not be listed, and that
	// may be though nothing covers them, each with the reason.
	Problems  []string `json:"problems,omitzero"`
	Uncovered []string `json:"uncovered,omitzero"`
	// UncomparedFiles are the paths of the first packages that Uncompared counts.
	UncomparedFiles []string `json:"uncomparedFiles,omitzero"`
}

// IndexTask asks the signer about a repository index: for a decision or, if one is
// named, for the signatures on it.
type IndexTask struct {
	Request  *attest.Envelope `json:"request"`
	Check    bool             `json:"check,omitzero"`    // the verdict alone
	Decision attest.Digest    `json:"decision,omitzero"` // that is in the log
}

// IndexAnswer holds the verdict and, if the index may be signed, the sealed decision.
type IndexAnswer struct {
	Verdict  IndexVerdict     `json:"verdict"`
	Decision *attest.Envelope `json:"decision,omitzero"`
}

// States of an index on its way.
const (
	IndexWaiting = "waiting" // for the signer's decision, or for its place in the log
	IndexSigned  = "signed"
	IndexRefused = "refused" // it will not be signed
)

// IndexStatus is what is known of a requested index.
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

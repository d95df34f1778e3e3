package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// MaxIndex is the size limit of a repository index in bytes. It applies to the signed file,
// not to the package lists that the file names. Debian's Release file is 200 KiB, and the
// largest pacman database is 10 MiB.
const MaxIndex = 64 << 20

// IndexFile identifies the signed file that a package manager reads first, such as apt's
// Release file or a pacman database. Size is in bytes.
type IndexFile struct {
	SHA256 Digest
	SHA512 Digest512
	Size   int64
}

// IndexRequest is a publisher's signed request to sign a repository index. It contains no
// time or counter, so repeating a request for the same file and index yields the same
// statement.
type IndexRequest struct {
	Publisher string
	Suite     string
	Index     string // name of the index in the policy
	File      IndexFile
}

// indexSubject is the name of the index file in the subject of an in-toto statement.
const indexSubject = "index"

// check returns an error if f lacks a digest or its size is out of range.
func (f IndexFile) check() error {
	if f.SHA256.IsZero() || f.SHA512.IsZero() {
		return malformed("digest of the index file missing")
	}
	if f.Size < 1 || f.Size > MaxIndex {
		return malformed("index file of %d bytes, 1 to %d allowed", f.Size, MaxIndex)
	}
	return nil
}

// walkSubject reads or writes the end of a statement whose only subject is the index file.
func (f *IndexFile) walkSubject(w *canonical.Walk, predicateType string) {
	w.Hex(`},"predicateType":"`+predicateType+oneSubject, f.SHA256[:])
	w.Hex(`,"sha512":`, f.SHA512[:])
	w.Text(`},"name":"` + indexSubject + `"}]}`)
}

// Check returns nil if the request is well-formed, else an error that wraps [ErrMalformed].
func (r IndexRequest) Check() error {
	for what, name := range map[string]string{"publisher": r.Publisher, "suite": r.Suite, "index": r.Index} {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("index request: %s: %w", what, err)
		}
	}
	if err := r.File.check(); err != nil {
		return fmt.Errorf("index request: %w", err)
	}
	return nil
}

// Encode returns the request in canonical JSON: the payload of its envelope. It fails if [IndexRequest.Check] does.
func (r IndexRequest) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

// walk reads or writes r as an in-toto statement in canonical JSON.
func (r *IndexRequest) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"index":`, &r.Index)
	canonical.Word(w, `,"publisher":`, &r.Publisher)
	canonical.Number(w, `,"size":`, &r.File.Size)
	canonical.Word(w, `,"suite":`, &r.Suite)
	r.File.walkSubject(w, IndexRequestType)
}

// Seal signs the request with the publisher's key.
func (r IndexRequest) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("index request", r.Publisher, key, r.Encode)
}

// ParseIndexRequest reads a payload and verifies no signature; [OpenIndexRequest] does both.
func ParseIndexRequest(payload []byte) (IndexRequest, error) {
	return parseStatement[IndexRequest]("index request", payload)
}

// OpenIndexRequest verifies the signature with the key of the publisher that the
// request names, and returns the request.
func OpenIndexRequest(e *Envelope, publishers Keys) (IndexRequest, error) {
	return openStatement("index request", e, ParseIndexRequest, func(r IndexRequest) string { return r.Publisher }, publishers)
}

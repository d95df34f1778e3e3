package promise

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

const (
	// MaxBatch bounds the promises of one line, and of one call of [Book.Give].
	MaxBatch = 1 << 13
	// maxLine limits a line of the file, in bytes. If each promise of a batch names another decision,
	// each takes about 480 bytes.
	maxLine = MaxBatch * 512
	// maxCertificate bounds the fingerprint of a certificate, in bytes.
	maxCertificate = 64
)

// form names the file's format. It goes into the checksum of the first line, so that a
// [Book] refuses a file of another format.
const form = "reprosign signer's promises, form 1"

// line is one line of the file of promises. A [Promise] records, before the signer signs
// some bytes, which decision the signature will name.
type line struct {
	Promises []entry `json:"promises"`
	// Sum covers Promises and the previous line's Sum, so that a changed line or a gap
	// between lines is noticed.
	Sum attest.Digest `json:"sum"`
}

// entry holds promises that differ only in the signed bytes. SHA512 has one digest for each
// promise. The other fields are the certificate's fingerprint, the fields of [Decision],
// and [Promise].Replaces.
type entry struct {
	Certificate string             `json:"certificate"`
	Release     attest.Digest      `json:"release"`
	Replaces    attest.Digest      `json:"replaces,omitzero"`
	SHA512      []attest.Digest512 `json:"sha512"`
	ShortForm   bool               `json:"shortForm,omitzero"`
	Statement   attest.Digest      `json:"statement"`
}

// sum returns the SHA-256 of the previous checksum and of the promises in canonical JSON.
func sum(previousSum attest.Digest, promises []entry) (attest.Digest, error) {
	data, err := attest.MarshalCanonical(promises)
	if err != nil {
		return attest.Digest{}, err
	}
	return attest.SHA256(append(previousSum[:], data...)), nil
}

// encode returns the line for promises, with its line feed, and its checksum. previousSum
// is the previous line's checksum.
func encode(previousSum attest.Digest, promises []entry) (data []byte, checksum attest.Digest, err error) {
	checksum, err = sum(previousSum, promises)
	if err != nil {
		return nil, checksum, err
	}
	data, err = attest.MarshalCanonical(line{promises, checksum})
	if err != nil {
		return nil, checksum, err
	}
	if len(data) >= maxLine {
		return nil, checksum, fmt.Errorf("line of %d bytes, at most %d allowed", len(data), maxLine-1)
	}
	return append(data, '\n'), checksum, nil
}

// parse parses a line without its line feed, and verifies its checksum. previousSum is
// the previous line's checksum. It refuses a line without promises, or with an incomplete
// one.
func parse(previousSum attest.Digest, data []byte) (line, error) {
	var l line
	if err := attest.UnmarshalStrict(data, maxLine, &l); err != nil {
		return line{}, err
	}
	want, err := sum(previousSum, l.Promises)
	if err != nil {
		return line{}, err
	}
	if l.Sum != want {
		return line{}, errors.New("its checksum does not match it and the lines before it")
	}
	if len(l.Promises) == 0 {
		return line{}, errors.New("it promises nothing")
	}
	for _, e := range l.Promises {
		if e.Certificate == "" || len(e.Certificate) > maxCertificate || len(e.SHA512) == 0 || e.Release.IsZero() || e.Statement.IsZero() {
			return line{}, errors.New("a promise in it lacks the certificate, the bytes or the decision")
		}
	}
	return l, nil
}

package openpgp

import (
	"bytes"
	"crypto/sha512"
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
)

// A state is Go's encoding of an unfinished SHA-512. It lets [SignState] sign a file
// without having the file. It consists of the magic "sha\x07", eight chaining words, a
// buffer of one block whose unused part is zero, and the byte count. A test compares this
// encoding with a golden file, in case Go changes it.
const (
	// StateSize is the length of a state in bytes.
	StateSize = 204

	stateCount = StateSize - 8 // offset of the byte count

	// maxStateCount is the largest byte count. Go's SHA-512 keeps 64 bits of the number of bits, so
	// a state with a larger count would finish to the digest of a shorter file.
	maxStateCount = 1<<61 - 1
)

// ErrBadState reports that a SHA-512 state is damaged or belongs to another file.
var ErrBadState = errors.New("bad SHA-512 state")

func badState(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrBadState, fmt.Errorf(format, args...))
}

// restoreStateOfFile restores a state only if it has hashed exactly size bytes and gives
// exactly digest. This is the last check before the key signs, so it does not rely on
// earlier checks by other packages.
func restoreStateOfFile(state []byte, size uint64, digest [sha512.Size]byte) (hash.Hash, error) {
	h, err := restoreState(state)
	if err != nil {
		return nil, err
	}
	if counted := binary.BigEndian.Uint64(state[stateCount:]); counted != size {
		return nil, badState("it was made from %d bytes, but the file has %d", counted, size)
	}
	if !bytes.Equal(h.Sum(nil), digest[:]) {
		return nil, badState("it does not give the SHA-512 of the file")
	}
	return h, nil
}

// restoreState returns the hash that state encodes. It accepts only encodings that Go
// writes. UnmarshalBinary checks the magic, but accepts any bytes in the unused part of the
// buffer. Encoding the state again reveals such bytes.
func restoreState(state []byte) (hash.Hash, error) {
	if len(state) != StateSize {
		return nil, badState("%d bytes, %d expected", len(state), StateSize)
	}
	if counted := binary.BigEndian.Uint64(state[stateCount:]); counted > maxStateCount {
		return nil, badState("it was made from %d bytes, more than a file can have", counted)
	}
	h := sha512.New()
	u, ok := h.(encoding.BinaryUnmarshaler)
	if !ok {
		return nil, badState("this SHA-512 implementation cannot read a state")
	}
	if err := u.UnmarshalBinary(state); err != nil {
		return nil, badState("restoring it: %w", err)
	}
	reencoded, err := saveState(h)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(reencoded, state) {
		return nil, badState("not in the form that Go writes")
	}
	return h, nil
}

func saveState(h hash.Hash) ([]byte, error) {
	m, ok := h.(encoding.BinaryMarshaler)
	if !ok {
		return nil, badState("this SHA-512 implementation cannot write a state")
	}
	return m.MarshalBinary()
}

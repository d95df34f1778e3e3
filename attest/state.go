package attest

import (
	"bytes"
	"crypto/sha512"
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
)

// State is the internal state of SHA-512 after it has read a whole artifact, in Go's
// encoding (docs/spec/sha512-state.md). An OpenPGP signature hashes the file and then a
// few more bytes. With the state, the signer can do that without the file.
//
// Rebuilders do not vote on states. Call [State.Check] with an agreed artifact before you
// use one. A state contains up to 127 bytes of the end of the file, so it must stay secret
// as long as the digests.
type State []byte

// StateSize is the length of a state in bytes.
const StateSize = 204

const (
	stateMagic = "sha\x07"
	stateBlock = 4 + 64   // offset of the partial block
	stateCount = 68 + 128 // offset of the byte count
)

// ErrBadState says that a state is damaged or belongs to another file.
var ErrBadState = errors.New("SHA-512 state does not match its artifact")

// Check returns nil if the state belongs to the artifact: it was made from a.Size bytes and
// gives a.SHA512. Otherwise the error wraps [ErrBadState].
func (s State) Check(a Artifact) error {
	bad := func(why string) error { return fmt.Errorf("%w %q: %s", ErrBadState, a.Name, why) }
	if len(s) != StateSize || string(s[:4]) != stateMagic {
		return bad("not 204 bytes of go-sha512-state/1")
	}
	count := binary.BigEndian.Uint64(s[stateCount:])
	if a.Size < 0 || count != uint64(a.Size) {
		return bad("byte count differs from the size")
	}
	// UnmarshalBinary ignores the unused part of the buffer. Without this check, one state would
	// have many encodings.
	unused := s[stateBlock+int(count%sha512.BlockSize) : stateCount]
	if len(bytes.Trim(unused, "\x00")) != 0 {
		return bad("unused buffer bytes are not zero")
	}
	h := sha512.New()
	u, ok := h.(encoding.BinaryUnmarshaler)
	if !ok {
		return bad("this SHA-512 implementation cannot read a state")
	}
	if err := u.UnmarshalBinary(s); err != nil {
		return bad(err.Error())
	}
	if !bytes.Equal(h.Sum(nil), a.SHA512[:]) {
		return bad("it gives another SHA-512")
	}
	again, err := stateOf(h)
	if err != nil || !bytes.Equal(again, s) {
		return bad("not canonical")
	}
	return nil
}

// Content returns the bytes of an artifact of less than 128 bytes, all of which are in its state. The
// error wraps [ErrBadState].
func (s State) Content(a Artifact) ([]byte, error) {
	if err := s.Check(a); err != nil {
		return nil, err
	}
	content := bytes.Clone(s[stateBlock:][:a.Size%sha512.BlockSize])
	if SHA256(content) != a.SHA256 || sha512.Sum512(content) != a.SHA512 {
		return nil, fmt.Errorf("%w %q: it does not contain the whole artifact", ErrBadState, a.Name)
	}
	return content, nil
}

// CheckStates calls [State.Check] for each artifact. states must have the order of set.
func CheckStates(set Artifacts, states []State) error {
	if len(states) != len(set) {
		return fmt.Errorf("%w: %d states for %d artifacts", ErrBadState, len(states), len(set))
	}
	for i, a := range set {
		if err := states[i].Check(a); err != nil {
			return err
		}
	}
	return nil
}

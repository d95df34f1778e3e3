package evidencetest

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// PlainSignature returns a signature line for signed, a checkpoint in the C2SP signed-note
// format. The line has a plain signature (type 0x01) by the Ed25519 test key with witness's
// name. A verifier must not accept it as a cosignature, which has a timestamp.
func PlainSignature(tb testing.TB, signed []byte, witness attest.SigningKey) []byte {
	tb.Helper()
	plain := Ed25519Key(tb, "witness", witness.Name())
	// The signed text ends before the blank line that precedes the signature lines.
	signature, err := plain.Sign(signed[:bytes.LastIndex(signed, []byte("\n\n"))+1])
	if err != nil {
		tb.Fatal(err)
	}
	return signatureLine(plain.Name(), plain.ID(), signature)
}

// Unknown returns a note's signature line with the given name and a key id that no verifier
// knows. Its filler bytes have the length of an ML-DSA-44 cosignature.
func Unknown(name string) []byte {
	return signatureLine(name, 0x06060606, bytes.Repeat([]byte{6}, 2428))
}

// Backdate returns a copy of the signed checkpoint, in which the cosignature on the line
// with the given number (counted from 0) claims the time at. The signature is not updated.
func Backdate(tb testing.TB, signed []byte, number int, at attest.Time) []byte {
	tb.Helper()
	lines := bytes.SplitAfter(signed, []byte("\n"))
	fields := bytes.Fields(lines[number])
	raw, err := base64.StdEncoding.DecodeString(string(fields[2]))
	if err != nil {
		tb.Fatal(err)
	}
	// The timestamp follows the 4 bytes of the key id.
	binary.BigEndian.PutUint64(raw[4:], uint64(at))
	lines[number] = fmt.Appendf(nil, "— %s %s\n", fields[1], base64.StdEncoding.EncodeToString(raw))
	return bytes.Join(lines, nil)
}

func signatureLine(name string, id uint32, signature []byte) []byte {
	raw := append(binary.BigEndian.AppendUint32(nil, id), signature...)
	return fmt.Appendf(nil, "— %s %s\n", name, base64.StdEncoding.EncodeToString(raw))
}

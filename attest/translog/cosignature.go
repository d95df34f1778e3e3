package translog

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/mod/sumdb/note"

	"github.com/reprosign/reprosign/attest"
)

// MaxCosignatures is the size limit of a witness's response in bytes. The largest
// cosignature has 3.4 kB.
const MaxCosignatures = 32 << 10

// Cosignature records that a witness signed a checkpoint at time At, and knew of no larger
// tree of the log at that time. A witness is a party that checks that the log only grows.
type Cosignature struct {
	Witness string // the name of the witness's key
	At      attest.Time
}

// Cosign returns the line with a witness's cosignature, to be appended to the signed
// checkpoint (C2SP tlog-cosignature). key must be a witness key. Before the call the witness
// must verify the log's signature and call [CheckConsistency]; Cosign does neither.
func Cosign(signed []byte, key attest.SigningKey, at attest.Time) ([]byte, error) {
	text, err := noteText(signed)
	if err != nil {
		return nil, fmt.Errorf("cosigning checkpoint: %w", err)
	}
	cosignature, err := key.Cosign(text, at)
	if err != nil {
		return nil, err
	}
	return cosignatureLine(key.VerifierKey, cosignature), nil
}

// FindCosignature verifies the cosignature by key on a signed checkpoint. answer is the
// body of the witness's response (C2SP tlog-witness, status 200). It returns the signature
// line, as [Cosign] writes it, and its parsed form. Lines of other keys are ignored. It
// returns an error if answer is malformed, or has no valid cosignature by key.
func FindCosignature(signed, answer []byte, key attest.VerifierKey) ([]byte, Cosignature, error) {
	line, c, err := findCosignature(signed, answer, key)
	if err != nil {
		return nil, Cosignature{}, fmt.Errorf("cosignature of %q: %w", key.Name(), err)
	}
	return line, c, nil
}

func findCosignature(signed, answer []byte, key attest.VerifierKey) ([]byte, Cosignature, error) {
	if len(answer) > MaxCosignatures {
		return nil, Cosignature{}, malformed("answer of %d bytes, at most %d allowed", len(answer), MaxCosignatures)
	}
	text, err := noteText(signed)
	if err != nil {
		return nil, Cosignature{}, err
	}
	// In a note, the last empty line ends the signed text. A witness could therefore extend
	// the verified text by putting an empty line into its response.
	if len(answer) == 0 || answer[0] == '\n' || bytes.Contains(answer, []byte("\n\n")) {
		return nil, Cosignature{}, malformed("answer is not a list of signature lines")
	}
	cosigned := bytes.Join([][]byte{text, answer}, []byte("\n"))
	found, err := openCosignatures(cosigned, Witnesses{Keys: []attest.VerifierKey{key}})
	if err != nil {
		return nil, Cosignature{}, err
	}
	if len(found) == 0 {
		return nil, Cosignature{}, fmt.Errorf("%w: the answer has no cosignature by this witness", attest.ErrBadSignature)
	}
	return cosignatureLine(key, found[0].bytes), found[0].Cosignature, nil
}

// verifiedCosignature is a cosignature with its bytes.
type verifiedCosignature struct {
	Cosignature

	bytes []byte
}

// openCosignatures verifies the cosignatures by the given witnesses, and returns them in the order of
// their lines. It ignores the lines of all other keys.
func openCosignatures(signed []byte, w Witnesses) ([]verifiedCosignature, error) {
	if len(signed) > MaxCheckpoint {
		return nil, malformed("%d bytes, at most %d allowed", len(signed), MaxCheckpoint)
	}
	var out []verifiedCosignature
	verifiers := make([]note.Verifier, len(w.Keys))
	for i, k := range w.Keys {
		verifiers[i] = cosignatureVerifier{k, &out}
	}
	_, err := note.Open(signed, note.VerifierList(verifiers...))
	var unverified *note.UnverifiedNoteError
	var invalid *note.InvalidSignatureError
	switch {
	case errors.As(err, &unverified):
		// No line is by one of these witnesses.
		return nil, nil
	case errors.As(err, &invalid):
		return nil, fmt.Errorf("%w: bad cosignature of witness %q", attest.ErrBadSignature, invalid.Name)
	case err != nil:
		return nil, malformed("%w", err)
	}
	return out, nil
}

// noteText returns the part of a signed note that is signed.
func noteText(signed []byte) ([]byte, error) {
	i := bytes.LastIndex(signed, []byte("\n\n"))
	if i < 0 {
		return nil, malformed("no signed note")
	}
	return signed[:i+1], nil
}

func cosignatureLine(key attest.VerifierKey, cosignature []byte) []byte {
	line := append(binary.BigEndian.AppendUint32(nil, key.ID()), cosignature...)
	return fmt.Appendf(nil, "— %s %s\n", key.Name(), base64.StdEncoding.EncodeToString(line))
}

// cosignatureVerifier adapts a witness's key to [note.Verifier]. Package note verifies only
// the first line by each key, so no witness is counted twice.
type cosignatureVerifier struct {
	attest.VerifierKey

	found *[]verifiedCosignature // Verify appends each valid cosignature
}

func (v cosignatureVerifier) KeyHash() uint32 { return v.ID() }
func (v cosignatureVerifier) Verify(text, cosignature []byte) bool {
	at, err := v.VerifyCosignature(text, cosignature)
	if err == nil {
		*v.found = append(*v.found, verifiedCosignature{Cosignature{v.Name(), at}, cosignature})
	}
	return err == nil
}

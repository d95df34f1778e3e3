package translog

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/canonical"
)

// MaxLeaf is the size limit of a leaf in bytes, since entry bundles store the length in 16
// bits. The leaves that [Leaf] makes have about 500 bytes.
const MaxLeaf = 1<<16 - 1

// A leaf is a Rekor v2 hashedrekord entry in canonical JSON (RFC 8785). Its variable parts
// are base64, which needs no escaping in JSON, so everything between them is fixed text.
const (
	leafDigest    = `{"apiVersion":"0.0.2","kind":"hashedrekord","spec":{"hashedRekordV002":{"data":{"algorithm":"SHA2_256","digest":"`
	leafSignature = `"},"signature":{"content":"`
	leafKey       = `","verifier":{"keyDetails":"PKIX_ECDSA_P256_SHA_256","publicKey":{"rawBytes":"`
	leafEnd       = `"}}}}}}`
)

// Leaf returns the log entry, or leaf, for a statement that key has signed. The key must be
// ECDSA P-256. It is an error if the signature is bad.
func Leaf(e *attest.Envelope, key attest.VerifierKey) ([]byte, error) {
	if key.Algorithm() != attest.ECDSAP256 {
		return nil, fmt.Errorf("making log leaf: key of %q is %v, leaves need %v", key.Name(), key.Algorithm(), attest.ECDSAP256)
	}
	if err := e.Verify(key); err != nil {
		return nil, fmt.Errorf("making log leaf: %w", err)
	}
	return makeLeaf(BodyDigest(e), e.Signatures[0].Sig, key.SPKI()), nil
}

// OwnLeaf does the same as [Leaf], but does not verify the signature. It is for statements
// that the caller has just signed or verified with key.
func OwnLeaf(e *attest.Envelope, key attest.VerifierKey) []byte {
	return makeLeaf(BodyDigest(e), e.Signatures[0].Sig, key.SPKI())
}

func makeLeaf(body attest.Digest, signature, spki []byte) []byte {
	b := make([]byte, 0, 640)
	b = base64.StdEncoding.AppendEncode(append(b, leafDigest...), body[:])
	b = base64.StdEncoding.AppendEncode(append(b, leafSignature...), signature)
	b = base64.StdEncoding.AppendEncode(append(b, leafKey...), spki)
	return append(b, leafEnd...)
}

// openLeaf parses a leaf into the statement's digest, the signature and the public key. It
// accepts only the exact output of [makeLeaf], and does not verify the signature.
func openLeaf(leaf []byte) (body attest.Digest, signature, spki []byte, err error) {
	rest, hasDigest := bytes.CutPrefix(leaf, []byte(leafDigest))
	digest, rest, hasSignature := bytes.Cut(rest, []byte(leafSignature))
	content, rest, hasKey := bytes.Cut(rest, []byte(leafKey))
	if !hasDigest || !hasSignature || !hasKey {
		return body, nil, nil, malformed("leaf is not an entry of an ECDSA P-256 signature")
	}
	parts := [3][]byte{digest, content, bytes.TrimSuffix(rest, []byte(leafEnd))}
	var decoded [3][]byte
	for i, p := range parts {
		decoded[i], err = base64.StdEncoding.Strict().DecodeString(string(p))
		if err != nil {
			return body, nil, nil, malformed("leaf has invalid base64")
		}
	}
	if len(decoded[0]) != len(body) {
		return body, nil, nil, malformed("leaf has a digest of %d bytes", len(decoded[0]))
	}
	body = attest.Digest(decoded[0])
	if !bytes.Equal(makeLeaf(body, decoded[1], decoded[2]), leaf) {
		return body, nil, nil, malformed("leaf is not in canonical form")
	}
	return body, decoded[1], decoded[2], nil
}

// LeafKey returns the public key in a leaf, as DER SubjectPublicKeyInfo. It does not verify
// the signature in the leaf.
func LeafKey(leaf []byte) ([]byte, error) {
	_, _, spki, err := openLeaf(leaf)
	return spki, err
}

// LeafHash returns the hash of a leaf in the Merkle tree: SHA-256(0x00 ‖ leaf).
func LeafHash(leaf []byte) tlog.Hash { return tlog.RecordHash(leaf) }

// BodyDigest returns the digest by which a leaf refers to its statement: the SHA-256 of the
// signed bytes ([attest.Envelope.PAE]). The log publishes the envelope under this digest.
func BodyDigest(e *attest.Envelope) attest.Digest { return e.PAEDigest() }

// AppendEntry appends a leaf to an entry bundle of C2SP tlog-tiles: a length of
// two bytes, big-endian, before each leaf.
func AppendEntry(bundle, leaf []byte) ([]byte, error) {
	if len(leaf) == 0 || len(leaf) > MaxLeaf {
		return nil, fmt.Errorf("log leaf of %d bytes, 1 to %d allowed", len(leaf), MaxLeaf)
	}
	bundle = binary.BigEndian.AppendUint16(bundle, uint16(len(leaf)))
	return append(bundle, leaf...), nil
}

// ParseEntries returns the leaves in an entry bundle, 1 to [TileWidth] of them.
func ParseEntries(bundle []byte) ([][]byte, error) {
	var leaves [][]byte
	for rest := bundle; len(rest) > 0; {
		if len(rest) < 2 {
			return nil, malformed("entry bundle ends inside a length")
		}
		n := int(binary.BigEndian.Uint16(rest))
		if n == 0 || len(rest)-2 < n {
			return nil, malformed("entry %d of the bundle is empty or cut off", len(leaves))
		}
		leaves = append(leaves, rest[2:2+n:2+n])
		rest = rest[2+n:]
	}
	if len(leaves) == 0 || len(leaves) > TileWidth {
		return nil, malformed("entry bundle of %d entries, 1 to %d allowed", len(leaves), TileWidth)
	}
	return leaves, nil
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", attest.ErrMalformed, fmt.Errorf(format, args...))
}

// Entry is one log entry with everything needed to read it: the leaf, the statement that
// the leaf commits to, and the envelopes that the statement refers to. Its content is
// unverified; a [Follower] verifies it.
type Entry struct {
	Index int64  `json:"index"`
	Leaf  []byte `json:"leaf"`
	// Envelope is the signed statement, whose [BodyDigest] is in the leaf. It is nil if the
	// server of the log no longer has it.
	Envelope *attest.Envelope `json:"envelope,omitzero"`
	// Bodies are the envelopes that the statement refers to, in any order: the request of a
	// release that the statement opens, or the envelopes of other parties that a
	// coordinator logs with it.
	Bodies []*attest.Envelope `json:"bodies,omitempty"`
}

// Walk encodes or decodes the entry's canonical JSON as a part of a larger message; see
// package canonical.
func (e *Entry) Walk(w *canonical.Walk) {
	w.Text(`{`)
	if w.Has(`"bodies":`, `[]`, len(e.Bodies) > 0) {
		canonical.List(w, "", &e.Bodies, func(b **attest.Envelope) { canonical.Present(w, b).Walk(w) })
		w.Text(`,`)
	}
	if w.Has(`"envelope":`, `null`, e.Envelope != nil) {
		canonical.Present(w, &e.Envelope).Walk(w)
		w.Text(`,`)
	}
	canonical.Number(w, `"index":`, &e.Index)
	w.Base64(`,"leaf":`, &e.Leaf)
	w.Text(`}`)
}

// body returns the element of e.Bodies with the given digest, or nil if there is none.
func (e *Entry) body(digest attest.Digest) *attest.Envelope {
	for _, b := range e.Bodies {
		if b != nil && b.Digest() == digest {
			return b
		}
	}
	return nil
}

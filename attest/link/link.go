// Package link writes attestations in the format of rebuilderd: in-toto links with an
// Ed25519 signature. Programs such as repro-threshold read no other format.
//
// A link from reprosign states that a file reached its quorum. It proves less than an
// evidence bundle, because it names no votes and no log entry.
//
// The signer calls [Sign]. [Encode] builds the document from that signature, and
// [PublicKey] encodes the key for clients.
package link

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/pem"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
)

// document is a signed link. The members of all types are sorted, as canonical JSON requires.
type document struct {
	Signatures []signature    `json:"signatures"`
	Signed     jsontext.Value `json:"signed"`
}

type signature struct {
	KeyID attest.Digest `json:"keyid"`
	Sig   string        `json:"sig"`
}

// statement is the signed part of a link. Its one product is the file. The fields that
// would describe a build stay empty.
type statement struct {
	Type        string             `json:"_type"`
	Byproducts  struct{}           `json:"byproducts"`
	Command     []string           `json:"command"`
	Environment *struct{}          `json:"environment"`
	Materials   struct{}           `json:"materials"`
	Name        string             `json:"name"`
	Products    map[string]digests `json:"products"`
}

type digests struct {
	SHA256 attest.Digest    `json:"sha256"`
	SHA512 attest.Digest512 `json:"sha512"`
}

// signedBytes returns the bytes that are signed for a file.
func signedBytes(a attest.Artifact) ([]byte, error) {
	// Valid names contain none of the characters that in-toto escapes differently from
	// standard JSON.
	if err := attest.CheckArtifactName(a.Name); err != nil {
		return nil, err
	}
	return json.Marshal(statement{Type: "link", Name: "quorum " + a.Name, Products: map[string]digests{a.Name: {a.SHA256, a.SHA512}}})
}

// Sign returns the signature for the link of the file a. key must be Ed25519, so that the
// same key and file give the same bytes.
func Sign(key attest.SigningKey, a attest.Artifact) ([]byte, error) {
	signed, err := signedBytes(a)
	if err != nil {
		return nil, err
	}
	return key.Sign(signed)
}

// Encode returns the link of the file a as JSON. sig is the result of [Sign], and key must
// be Ed25519. The error wraps [attest.ErrBadSignature] if sig does not verify.
func Encode(key attest.VerifierKey, a attest.Artifact, sig []byte) ([]byte, error) {
	public, err := ed25519Bytes(key)
	if err != nil {
		return nil, err
	}
	signed, err := signedBytes(a)
	if err != nil {
		return nil, err
	}
	if err := key.Verify(signed, sig); err != nil {
		return nil, fmt.Errorf("link of %s: %w", a.Name, err)
	}
	// in-toto identifies a key by the digest of this description, in canonical JSON.
	id := attest.SHA256(fmt.Appendf(nil,
		`{"keyid_hash_algorithms":["sha256","sha512"],"keytype":"ed25519","keyval":{"public":"%x"},"scheme":"ed25519"}`, public))
	return json.Marshal(document{[]signature{{id, hex.EncodeToString(sig)}}, signed})
}

// keyPrefix is the DER of a SubjectPublicKeyInfo before the key. It has a NULL parameter, which
// RFC 8410 forbids and rebuilderd's clients require.
const keyPrefix = "\x30\x2c\x30\x07\x06\x03\x2b\x65\x70\x05\x00\x03\x21\x00"

// PublicKey returns an Ed25519 key as PEM, in the form that rebuilderd's clients read.
func PublicKey(key attest.VerifierKey) (string, error) {
	public, err := ed25519Bytes(key)
	if err != nil {
		return "", err
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: append([]byte(keyPrefix), public...)})), nil
}

// ed25519Bytes returns the 32 bytes of an Ed25519 key, and refuses a key of any other algorithm.
func ed25519Bytes(key attest.VerifierKey) ([]byte, error) {
	public, ok := key.Public().(ed25519.PublicKey)
	if !ok || key.Algorithm() != attest.Ed25519 {
		return nil, fmt.Errorf("link key %q is %v, expected %v", key.Name(), key.Algorithm(), attest.Ed25519)
	}
	return public, nil
}

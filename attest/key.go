package attest

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"filippo.io/mldsa"
)

// Algorithm is the signature algorithm of a key. C2SP signed-note defines the values.
type Algorithm byte

// The algorithms of keys that sign statements. Opening keys and statement keys use ECDSA
// P-256 with SHA-256, so that unmodified cosign can verify their log entries. All other
// parties use Ed25519. For witnesses see [Cosignature] and [CosignatureMLDSA44].
const (
	Ed25519   Algorithm = 0x01
	ECDSAP256 Algorithm = 0x02
)

// String returns the name of the algorithm.
func (a Algorithm) String() string {
	switch a {
	case Ed25519:
		return "Ed25519"
	case ECDSAP256:
		return "ECDSA P-256"
	case Cosignature:
		return "Ed25519 cosignature"
	case CosignatureMLDSA44:
		return "ML-DSA-44 cosignature"
	}
	return fmt.Sprintf("algorithm %#x", byte(a))
}

// ErrBadSignature says that a signature was made by another key or over other bytes.
var ErrBadSignature = errors.New("signature does not verify")

// p256Prefix is the DER that precedes the uncompressed point in every P-256
// SubjectPublicKeyInfo (RFC 5480). crypto/x509 would bring net into a pure package.
var p256Prefix = []byte{
	0x30, 0x59, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01,
	0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07, 0x03, 0x42, 0x00,
}

const p256Point = 65

// VerifierKey is a public key with the name of its holder. Its text form follows C2SP signed-note:
// <name>+<key id>+<base64(algorithm ‖ key)>. A P-256 key is encoded as SubjectPublicKeyInfo. The
// zero value rejects every signature.
type VerifierKey struct {
	name string
	alg  Algorithm
	raw  string // Ed25519: 32 bytes; ML-DSA-44: 1,312 bytes; P-256: SubjectPublicKeyInfo
	ec   *ecdsa.PublicKey
	ml   *mldsa.PublicKey
}

// NewVerifierKey returns the verifier key for a name and a public key: an
// ed25519.PublicKey or an *ecdsa.PublicKey on P-256.
func NewVerifierKey(name string, public crypto.PublicKey) (VerifierKey, error) {
	if err := checkKeyName(name); err != nil {
		return VerifierKey{}, err
	}
	switch p := public.(type) {
	case ed25519.PublicKey:
		if len(p) != ed25519.PublicKeySize {
			return VerifierKey{}, malformed("Ed25519 key of %d bytes", len(p))
		}
		return VerifierKey{name: name, alg: Ed25519, raw: string(p)}, nil
	case *ecdsa.PublicKey:
		if p.Curve != elliptic.P256() {
			return VerifierKey{}, malformed("ECDSA key is not on the curve P-256")
		}
		point, err := p.Bytes()
		if err != nil {
			return VerifierKey{}, malformed("P-256 key: %w", err)
		}
		return VerifierKey{name: name, alg: ECDSAP256, raw: string(p256Prefix) + string(point), ec: p}, nil
	}
	return VerifierKey{}, malformed("public key type %T, expected Ed25519 or P-256", public)
}

// ParseVerifierKey reads the text form. It is an error if the key id does not belong to
// name and key.
func ParseVerifierKey(s string) (VerifierKey, error) {
	name, rest, hasID := strings.Cut(s, "+")
	id, b64, hasKey := strings.Cut(rest, "+")
	data, err := base64.StdEncoding.Strict().DecodeString(b64)
	isBase64 := err == nil && len(data) > 0
	if !hasID || !hasKey || !isBase64 {
		return VerifierKey{}, malformed("verifier key %q is not of the form name+id+base64", clip(s))
	}
	var k VerifierKey
	body := data[1:]
	switch Algorithm(data[0]) {
	case Ed25519:
		k, err = NewVerifierKey(name, ed25519.PublicKey(body))
	case Cosignature:
		k, err = NewCosignatureKey(name, ed25519.PublicKey(body))
	case CosignatureMLDSA44:
		var p *mldsa.PublicKey
		p, err = mldsa.NewPublicKey(mldsa.MLDSA44(), body)
		if err == nil {
			k, err = NewMLDSA44CosignatureKey(name, p)
		}
	case ECDSAP256:
		point, ok := strings.CutPrefix(string(body), string(p256Prefix))
		if !ok || len(point) != p256Point {
			return VerifierKey{}, malformed("verifier key %q: not a P-256 SubjectPublicKeyInfo", clip(name))
		}
		var p *ecdsa.PublicKey
		p, err = ecdsa.ParseUncompressedPublicKey(elliptic.P256(), []byte(point))
		if err == nil {
			k, err = NewVerifierKey(name, p)
		}
	default:
		return VerifierKey{}, malformed("verifier key %q: unknown %v", clip(name), Algorithm(data[0]))
	}
	if err != nil {
		return VerifierKey{}, malformed("verifier key %q: %w", clip(name), err)
	}
	if k.String() != s {
		return VerifierKey{}, malformed("verifier key %q: key id %q, expected %08x", clip(name), clip(id), k.ID())
	}
	return k, nil
}

// Name returns the name of the key's holder.
func (k VerifierKey) Name() string { return k.name }

// Algorithm returns the signature algorithm.
func (k VerifierKey) Algorithm() Algorithm { return k.alg }

// IsZero reports whether k is the zero value.
func (k VerifierKey) IsZero() bool { return k.alg == 0 }

// Fingerprint returns a digest of the key without its name. Policies use it to refuse a
// key that occurs twice, under two names or in two roles. An Ed25519 key has the same
// fingerprint as a witness key and in any other role.
func (k VerifierKey) Fingerprint() Digest {
	alg := k.alg
	if alg == Cosignature {
		alg = Ed25519
	}
	return SHA256(append([]byte{byte(alg)}, k.raw...))
}

// Public returns the key without its name: an ed25519.PublicKey, *ecdsa.PublicKey or
// *mldsa.PublicKey.
func (k VerifierKey) Public() crypto.PublicKey {
	switch k.alg {
	case ECDSAP256:
		return k.ec
	case CosignatureMLDSA44:
		return k.ml
	case Ed25519, Cosignature:
	}
	return ed25519.PublicKey(k.raw)
}

// SPKI returns a P-256 key as DER SubjectPublicKeyInfo, the form in log entries. For
// other keys it returns nil.
func (k VerifierKey) SPKI() []byte {
	if k.alg != ECDSAP256 {
		return nil
	}
	return []byte(k.raw)
}

// ID returns the key id of C2SP signed-note. It has only 32 bits, so two keys can have
// the same one: compare keys by [VerifierKey.Fingerprint].
func (k VerifierKey) ID() uint32 {
	if k.alg == ECDSAP256 {
		sum := sha256.Sum256([]byte(k.raw))
		return binary.BigEndian.Uint32(sum[:])
	}
	sum := sha256.Sum256([]byte(k.name + "\n" + string(k.alg) + k.raw))
	return binary.BigEndian.Uint32(sum[:])
}

// String returns the text form, or "" for the zero value.
func (k VerifierKey) String() string {
	if k.IsZero() {
		return ""
	}
	return fmt.Sprintf("%s+%08x+%s", k.name, k.ID(), base64.StdEncoding.EncodeToString([]byte(string(k.alg)+k.raw)))
}

// MarshalText implements encoding.TextMarshaler.
func (k VerifierKey) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *VerifierKey) UnmarshalText(text []byte) error {
	parsed, err := ParseVerifierKey(string(text))
	if err != nil {
		return err
	}
	*k = parsed
	return nil
}

// Verify returns nil if k signed message with this signature, else an error that wraps
// [ErrBadSignature].
func (k VerifierKey) Verify(message, signature []byte) error {
	if k.verify(message, signature) {
		return nil
	}
	return fmt.Errorf("%w under the key of %q", ErrBadSignature, k.name)
}

func (k VerifierKey) verify(message, signature []byte) bool {
	switch k.alg {
	case Ed25519:
		return ed25519.Verify(ed25519.PublicKey(k.raw), message, signature)
	case ECDSAP256:
		digest := sha256.Sum256(message)
		return ecdsa.VerifyASN1(k.ec, digest[:], signature)
	case Cosignature, CosignatureMLDSA44:
		// A witness key must not be able to sign a statement. Only VerifyCosignature accepts it.
	}
	return false
}

// SigningKey is a private key with the name of its holder.
type SigningKey struct {
	VerifierKey

	signer crypto.Signer
}

// NewSigningKey returns the signing key for a name and a private key, which can also be in
// a device. A P-256 signer must be deterministic (RFC 6979) if it gets no source of
// randomness, as crypto/ecdsa is. Otherwise signing again would give another log entry.
func NewSigningKey(name string, signer crypto.Signer) (SigningKey, error) {
	public, err := NewVerifierKey(name, signer.Public())
	if err != nil {
		return SigningKey{}, err
	}
	return SigningKey{VerifierKey: public, signer: signer}, nil
}

// Sign signs message, and verifies the signature before it returns it.
func (k SigningKey) Sign(message []byte) ([]byte, error) {
	if k.signer == nil {
		return nil, errors.New("signing without a key")
	}
	if k.alg.Cosigns() {
		return nil, fmt.Errorf("signing as %q: a witness key signs only checkpoints", k.name)
	}
	var signature []byte
	var err error
	if k.alg == ECDSAP256 {
		digest := sha256.Sum256(message)
		signature, err = k.signer.Sign(nil, digest[:], crypto.SHA256)
	} else {
		signature, err = k.signer.Sign(nil, message, crypto.Hash(0))
	}
	if err != nil {
		return nil, fmt.Errorf("signing as %q: %w", k.name, err)
	}
	if err := k.Verify(message, signature); err != nil {
		return nil, fmt.Errorf("checking own signature: %w", err)
	}
	return signature, nil
}

// checkKeyName applies the rules of C2SP signed-note, and in addition allows only printable ASCII.
// That is enough, because the name of a key is the host name of a log or the name of a party.
func checkKeyName(name string) error {
	if err := checkText("key name", name); err != nil {
		return err
	}
	if strings.Contains(name, "+") {
		return malformed("key name %q contains a plus sign", clip(name))
	}
	return nil
}

// The algorithms of witness keys, numbered by their signed-note types in C2SP
// tlog-cosignature. A witness is a party that checks that the log only grows, and then
// cosigns the log's checkpoint (its size and root hash) together with a timestamp.
//
// [VerifierKey.Verify] and [SigningKey.Sign] always fail with a witness key, so it cannot
// sign votes.
const (
	Cosignature Algorithm = 0x04 // Ed25519
	// CosignatureMLDSA44 is ML-DSA-44, a post-quantum algorithm.
	CosignatureMLDSA44 Algorithm = 0x06
)

// Cosigns reports whether a is an algorithm of witness keys.
func (a Algorithm) Cosigns() bool { return a == Cosignature || a == CosignatureMLDSA44 }

// timeSize is the length in bytes of the timestamp that begins a cosignature. The timestamp
// is in Unix seconds, big-endian.
const timeSize = 8

// NewCosignatureKey returns the verifier key of a witness with an Ed25519 key.
func NewCosignatureKey(name string, public ed25519.PublicKey) (VerifierKey, error) {
	k, err := NewVerifierKey(name, public)
	if err != nil {
		return VerifierKey{}, err
	}
	k.alg = Cosignature
	return k, nil
}

// NewMLDSA44CosignatureKey returns the verifier key of a witness with an ML-DSA-44 key.
func NewMLDSA44CosignatureKey(name string, public *mldsa.PublicKey) (VerifierKey, error) {
	if err := checkKeyName(name); err != nil {
		return VerifierKey{}, err
	}
	if public.Parameters() != mldsa.MLDSA44() {
		return VerifierKey{}, malformed("%v key, expected ML-DSA-44", public.Parameters())
	}
	return VerifierKey{name: name, alg: CosignatureMLDSA44, raw: string(public.Bytes()), ml: public}, nil
}

// NewCosigningKey returns the signing key of a witness. signer must have an Ed25519 or
// ML-DSA-44 key.
func NewCosigningKey(name string, signer crypto.Signer) (SigningKey, error) {
	var k VerifierKey
	var err error
	switch public := signer.Public().(type) {
	case ed25519.PublicKey:
		k, err = NewCosignatureKey(name, public)
	case *mldsa.PublicKey:
		k, err = NewMLDSA44CosignatureKey(name, public)
	default:
		err = malformed("witness key type %T, expected Ed25519 or ML-DSA-44", public)
	}
	if err != nil {
		return SigningKey{}, err
	}
	return SigningKey{VerifierKey: k, signer: signer}, nil
}

// Cosign signs a checkpoint as a witness. The cosignature states that the witness knew no
// larger tree of the log at the time at. text is the checkpoint's note text with its final
// newline. The result begins with at, in Unix seconds as 8 big-endian bytes.
//
// Store the checkpoint durably before calling Cosign. A witness that loses its record of a
// cosigned checkpoint might cosign a conflicting history of the log.
func (k SigningKey) Cosign(text []byte, at Time) ([]byte, error) {
	if !k.alg.Cosigns() {
		return nil, fmt.Errorf("cosigning: key of %q is %v, but must be a witness key", k.name, k.alg)
	}
	if err := checkCosignatureTime(at); err != nil {
		return nil, fmt.Errorf("cosigning as %q: %w", k.name, err)
	}
	message, err := k.cosignedMessage(text, at)
	if err != nil {
		return nil, fmt.Errorf("cosigning as %q: %w", k.name, err)
	}
	signature, err := k.signer.Sign(nil, message, crypto.Hash(0))
	if err != nil {
		return nil, fmt.Errorf("cosigning as %q: %w", k.name, err)
	}
	cosignature := append(binary.BigEndian.AppendUint64(nil, uint64(at)), signature...)
	if _, err := k.VerifyCosignature(text, cosignature); err != nil {
		return nil, fmt.Errorf("checking own cosignature: %w", err)
	}
	return cosignature, nil
}

// VerifyCosignature verifies a cosignature that [SigningKey.Cosign] made over text, and
// returns its timestamp. Errors wrap [ErrBadSignature] or [ErrMalformed].
func (k VerifierKey) VerifyCosignature(text, cosignature []byte) (Time, error) {
	if !k.alg.Cosigns() {
		return 0, fmt.Errorf("%w: key of %q is %v, but must be a witness key", ErrBadSignature, k.name, k.alg)
	}
	size := timeSize + ed25519.SignatureSize
	if k.alg == CosignatureMLDSA44 {
		size = timeSize + mldsa.MLDSA44SignatureSize
	}
	if len(cosignature) != size {
		return 0, malformed("cosignature of %q has %d bytes, expected %d", k.name, len(cosignature), size)
	}
	seconds := binary.BigEndian.Uint64(cosignature)
	if seconds > uint64(latestTime) {
		return 0, malformed("cosignature of %q: time %d is after the year 9999", k.name, seconds)
	}
	at := Time(seconds)
	if err := checkCosignatureTime(at); err != nil {
		return 0, malformed("cosignature of %q: %w", k.name, err)
	}
	message, err := k.cosignedMessage(text, at)
	if err != nil {
		return 0, fmt.Errorf("cosignature of %q: %w", k.name, err)
	}
	if !k.verifyCosigned(message, cosignature[timeSize:]) {
		return 0, fmt.Errorf("%w: not a cosignature of %q", ErrBadSignature, k.name)
	}
	return at, nil
}

func (k VerifierKey) verifyCosigned(message, signature []byte) bool {
	if k.alg == CosignatureMLDSA44 {
		return mldsa.Verify(k.ml, message, signature, nil) == nil
	}
	return ed25519.Verify(ed25519.PublicKey(k.raw), message, signature)
}

// cosignedMessage returns the bytes that the witness signs for a checkpoint. With Ed25519 they do not
// contain the witness's name, so two witnesses must never share a key.
func (k VerifierKey) cosignedMessage(text []byte, at Time) ([]byte, error) {
	if k.alg == CosignatureMLDSA44 {
		return cosignedTree(k.name, text, at)
	}
	return fmt.Appendf(nil, "cosignature/v1\ntime %d\n%s", int64(at), text), nil
}

// cosignedTree returns the cosigned_message of C2SP tlog-cosignature for the whole tree of a
// checkpoint. The message covers only the checkpoint's first three lines: origin, size and root.
func cosignedTree(witness string, text []byte, at Time) ([]byte, error) {
	lines := bytes.SplitN(text, []byte("\n"), 4)
	if len(lines) != 4 || len(lines[0]) == 0 || len(lines[0]) > math.MaxUint8 {
		return nil, malformed("checkpoint without origin, size and root, or with an origin of more than %d bytes", math.MaxUint8)
	}
	size, err := strconv.ParseUint(string(lines[1]), 10, 63)
	if err != nil || strconv.FormatUint(size, 10) != string(lines[1]) {
		return nil, malformed("tree size %.20q", lines[1])
	}
	root, err := base64.StdEncoding.Strict().DecodeString(string(lines[2]))
	if err != nil || len(root) != sha256.Size {
		return nil, malformed("root hash %.50q", lines[2])
	}
	b := []byte("subtree/v1\n\x00")
	b = append(b, byte(len(witness))) // checkKeyName has limited the name to MaxText bytes
	b = append(b, witness...)
	b = binary.BigEndian.AppendUint64(b, uint64(at))
	b = append(b, byte(len(lines[0])))
	b = append(b, lines[0]...)
	b = binary.BigEndian.AppendUint64(b, 0) // the subtree begins at the first leaf
	b = binary.BigEndian.AppendUint64(b, size)
	return append(b, root...), nil
}

// checkCosignatureTime rejects a time outside the years 1970 to 9999. It also rejects zero,
// which marks other kinds of cosignatures that make no statement about time.
func checkCosignatureTime(at Time) error {
	if at <= 0 || at > latestTime {
		return errors.New("time is outside the years 1970 to 9999")
	}
	return nil
}

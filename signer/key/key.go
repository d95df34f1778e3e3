// Package key is the interface between the signer and the devices that hold its keys.
//
// The signer opens a device once, and then opens each key in it by its id. A key makes one
// kind of signature, over one size of digest: a [Key] signs for OpenPGP, and a [SHA256Key]
// for Secure Boot.
//
// Get a [Device] from a package such as nethsm or softkey first. Then call its Open, and
// Sign of the [Key].
//
// The package supports only Ed25519, and RSA with PKCS#1 v1.5 (docs/design/invariants.md,
// 3). Both are deterministic, so signing the same digest twice gives the same bytes, and a
// request may be repeated after a crash. ECDSA and PSS would give different bytes each
// time.
//
// Errors are of a few kinds, such as [ErrUnavailable] and [ErrLocked]. The kind tells the
// caller whether to wait, alert or stop. Package keytest is the conformance suite for
// devices.
package key

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
)

const (
	// DigestSize is the length in bytes of what a [Key] signs: the SHA-512 digest of an
	// OpenPGP v4 signature. Anything longer or shorter is refused, even by an Ed25519 key,
	// which could otherwise sign a message of any length.
	DigestSize = sha512.Size

	// MinRSABits is the shortest modulus of an RSA key. No verifier should have to trust a shorter key. The rules for
	// certificates can require more, as they do for a new OpenPGP key (4096).
	MinRSABits = 2048

	// MaxRSABits is the longest modulus of an RSA key, and the largest a NetHSM holds.
	MaxRSABits = 8192
)

// Key is one private key in a device. Implementations are safe for concurrent use.
type Key interface {
	// Public returns the key's public half, an ed25519.PublicKey or *rsa.PublicKey, as read when the key was opened.
	// The caller must not change it.
	Public() crypto.PublicKey

	// Sign signs a digest of exactly [DigestSize] bytes. For Ed25519 the digest is the
	// message (OpenPGP algorithm 22), and the result is the 64 bytes R‖S. For RSA the
	// result is the big-endian PKCS#1 v1.5 signature with the SHA-512 DigestInfo, as long
	// as the modulus. The same digest must give the same bytes each time.
	//
	// Sign must verify the signature with Public. If it does not verify, Sign returns
	// ErrWrongSignature and no signature. Sign may send more than one request to the
	// device, but changes nothing in the device except its count of signatures.
	Sign(ctx context.Context, digest []byte) ([]byte, error)
}

// Device opens keys and reports the device's own count of signatures. Implementations are safe for concurrent use.
type Device interface {
	// Open finds the key id and reads its public half. It returns ErrMisconfigured if the
	// key does not exist, may not sign, or is of an unsupported kind.
	Open(ctx context.Context, id string) (Key, error)

	// Signatures returns the device's own count of the key's signatures. The signer does
	// not control this number, so monitors can compare it with the log
	// (docs/design/invariants.md, 11). It includes signatures whose response was lost. It
	// never decreases while the device keeps its state.
	//
	// Signatures is also the signer's health check. It must not make a signature. A device
	// with a count must be queried on every call. A device without a count may reuse a
	// recent result, and returns ErrNoCount if it has responded, holds the key, and knows
	// of nothing that prevents signing.
	Signatures(ctx context.Context, id string) (count uint64, err error)

	// Close releases the device's connections. Later calls, on the device or on keys that
	// it opened, return ErrClosed. Close may be called twice.
	Close() error
}

// CheckPublic refuses public keys that are neither Ed25519 nor RSA of [MinRSABits] to [MaxRSABits]. The error is
// ErrMisconfigured.
func CheckPublic(public crypto.PublicKey) error {
	switch public := public.(type) {
	case ed25519.PublicKey:
		if len(public) != ed25519.PublicKeySize {
			return fmt.Errorf("%w: Ed25519 public key of %d bytes", ErrMisconfigured, len(public))
		}
		return nil
	case *rsa.PublicKey:
		if bits := public.N.BitLen(); bits < MinRSABits || bits > MaxRSABits {
			return fmt.Errorf("%w: RSA key of %d bits, expected %d to %d: create another key", ErrMisconfigured, bits, MinRSABits, MaxRSABits)
		}
		return nil
	default:
		return fmt.Errorf("%w: public key of type %T, expected Ed25519 or RSA", ErrMisconfigured, public)
	}
}

// SamePublic reports whether a and b are the same public key. Nil equals nothing.
func SamePublic(a, b crypto.PublicKey) bool {
	comparer, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && comparer.Equal(b)
}

// CheckDigest refuses digests that are not [DigestSize] bytes long. The error is ErrMisconfigured.
func CheckDigest(digest []byte) error {
	if len(digest) != DigestSize {
		return fmt.Errorf("%w: digest of %d bytes, expected %d (SHA-512)", ErrMisconfigured, len(digest), DigestSize)
	}
	return nil
}

// Verify checks a signature exactly as [Key].Sign makes it. The error wraps
// ErrWrongSignature. It names neither the digest nor the signature, because a release's
// digests are secret until its decision is logged.
func Verify(public crypto.PublicKey, digest, signature []byte) error {
	switch public := public.(type) {
	case ed25519.PublicKey:
		if ed25519.Verify(public, digest, signature) {
			return nil
		}
		return fmt.Errorf("%w: Ed25519 answer of %d bytes", ErrWrongSignature, len(signature))
	case *rsa.PublicKey:
		if err := rsa.VerifyPKCS1v15(public, crypto.SHA512, digest, signature); err != nil {
			return fmt.Errorf("%w: RSA answer of %d bytes", ErrWrongSignature, len(signature))
		}
		return nil
	default:
		return fmt.Errorf("%w: public key of type %T", ErrWrongSignature, public)
	}
}

// MaxIDBytes is the longest key id.
const MaxIDBytes = 128

// CheckID returns an error that wraps ErrMisconfigured unless id has 1 to [MaxIDBytes]
// ASCII letters, digits, '_', '.' and '-', and begins with a letter or digit. These are the
// ids that a NetHSM accepts. Such an id is also safe in a URL path and a file name.
func CheckID(id string) error {
	if len(id) == 0 || len(id) > MaxIDBytes {
		return fmt.Errorf("%w: id of %d bytes, expected 1 to %d", ErrMisconfigured, len(id), MaxIDBytes)
	}
	for i, c := range []byte(id) {
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		allowedPunctuation := i > 0 && (c == '_' || c == '.' || c == '-')
		if !alphanumeric && !allowedPunctuation {
			return fmt.Errorf("%w: id %q, expected letters, digits and _ . - after a letter or digit", ErrMisconfigured, id)
		}
	}
	return nil
}

// The kinds of failure that a [Device] or [Key] reports; test for them with [errors.Is]. If
// the caller gave up, the error wraps the context's error instead. The comments say how the
// caller should react.
var (
	// ErrUnavailable means that the device is unreachable, is unplugged, or failed during a
	// request. Retry with backoff.
	ErrUnavailable = errors.New("device unavailable")

	// ErrLocked means that the device is locked, needs its PIN, is not provisioned, or
	// cannot reach its storage. A person must fix that. Alert, and retry occasionally.
	ErrLocked = errors.New("device not operational")

	// ErrThrottled means that the device rejects requests because a login failed less than
	// a second ago, perhaps that of another client. Wait at least one second.
	ErrThrottled = errors.New("device throttled")

	// ErrUnauthorized means that the device refused the user name, passphrase or PIN.
	// Alert. Retrying is safe: a refused PIN is not resent automatically, since a few wrong
	// PINs block a device. Refused credentials are resent to a NetHSM at most once a
	// minute, since each failed login locks out all clients with this address and user name
	// for a second.
	ErrUnauthorized = errors.New("credentials refused")

	// ErrMisconfigured means that the request can never succeed as configured, for example
	// because of a missing or unsuitable key, a missing permission, or a malformed digest.
	// Alert, and correct the configuration.
	ErrMisconfigured = errors.New("device misconfigured")

	// ErrWrongSignature means that the device returned a signature that does not verify
	// with its own public key. The device is faulty, was replaced, or runs NetHSM firmware
	// 3.0. Stop using it. The bad signature is not passed on.
	ErrWrongSignature = errors.New("signature does not verify")

	// ErrNoCount means that the device responds and holds the key, but does not count its
	// signatures. Only [Device].Signatures returns it. It is not a fault, but counting
	// cannot detect a secret signature on this device.
	ErrNoCount = errors.New("device does not count signatures")

	// ErrClosed means that this process has closed the device.
	ErrClosed = errors.New("device closed")
)

// faults holds the sentences that [Fault] returns.
var faults = []struct {
	kind error
	text string
}{
	{ErrUnavailable, "the signing device is unavailable"},
	{ErrLocked, "the signing device is locked, needs its PIN, is sealed or is not set up"},
	{ErrThrottled, "the signing device refuses requests after a failed login"},
	{ErrUnauthorized, "the signing device has refused the signer's passphrase or PIN, or its token has expired"},
	{ErrMisconfigured, "the signing device is not the configured one, or the signer may not use its key"},
	{ErrWrongSignature, "the signing device has made a signature that does not verify"},
	{ErrClosed, "the signer is stopping"},
}

// Fault returns a fixed sentence that describes the kind of device failure in err, or "" if
// err is not such a failure. The sentence is safe to publish, whereas err itself can name
// paths, addresses and users of the signer's machine.
func Fault(err error) string {
	for _, f := range faults {
		if errors.Is(err, f.kind) {
			return f.text
		}
	}
	return ""
}

// Signer returns k as a [crypto.Signer] for one request. The Sign method of crypto.Signer takes no context, so every
// call uses the context that is given here. Make a new Signer for each request, which is cheap.
//
// The result makes only the kind of signature that k makes. For an Ed25519 key the option must be [crypto.Hash](0),
// because OpenPGP signs the digest as the message, and [crypto.SHA512] would mean Ed25519ph. For an RSA key the option
// must be [crypto.SHA512], and PSS is refused. The random source is not used.
func Signer(ctx context.Context, k Key) crypto.Signer {
	return signer{ctx: ctx, key: k}
}

// signer keeps the context in the value, against the usual rule, because that is its whole purpose.
type signer struct {
	ctx context.Context
	key Key
}

// Public implements [crypto.Signer].
func (s signer) Public() crypto.PublicKey { return s.key.Public() }

// Sign implements [crypto.Signer].
func (s signer) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if err := checkOptions(s.key.Public(), opts); err != nil {
		return nil, err
	}
	return s.key.Sign(s.ctx, digest)
}

func checkOptions(public crypto.PublicKey, opts crypto.SignerOpts) error {
	if opts == nil {
		return fmt.Errorf("%w: no signature options", ErrMisconfigured)
	}
	if _, ok := opts.(*rsa.PSSOptions); ok {
		return fmt.Errorf("%w: PSS signature requested, only PKCS#1 v1.5 is deterministic", ErrMisconfigured)
	}
	want := crypto.SHA512
	if _, ok := public.(ed25519.PublicKey); ok {
		want = crypto.Hash(0)
		if o, ok := opts.(*ed25519.Options); ok && o.Context != "" {
			return fmt.Errorf("%w: Ed25519ctx signature requested, OpenPGP uses plain Ed25519", ErrMisconfigured)
		}
	}
	if got := opts.HashFunc(); got != want {
		return fmt.Errorf("%w: signature over hash %d requested, this key signs %d only", ErrMisconfigured, got, want)
	}
	return nil
}

// SHA256Signer is [Signer] for a [SHA256Key]. Its only option is [crypto.SHA256].
func SHA256Signer(ctx context.Context, k SHA256Key) crypto.Signer { return sha256Signer{ctx, k} }

type sha256Signer struct {
	ctx context.Context
	SHA256Key
}

// Sign implements [crypto.Signer].
func (s sha256Signer) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if opts != crypto.SHA256 {
		return nil, fmt.Errorf("%w: this key signs only PKCS#1 v1.5 over SHA-256", ErrMisconfigured)
	}
	return s.SignSHA256(s.ctx, digest)
}

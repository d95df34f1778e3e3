// Package pkcs11 implements [key.Device] for a token behind a PKCS #11 module, such as a
// YubiHSM 2, SoftHSM 2 or a cloud key service.
//
// Call [ParseURI] and [Open]. A key's id is the label of its private key, unless the [URI]
// gives another. In place of a label, "id." and hexadecimal digits name a CKA_ID. PKCS #11
// does not count signatures.
//
// The package needs no cgo. The module runs in the separate [Program], which is started
// again whenever the module has crashed, hung or lost its session. The device uses one
// session, and so makes one signature at a time. A few wrong PINs lock a token, so a
// [pin.Guard] withholds a PIN that the token has refused.
package pkcs11

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/keys/cryptoki"
	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	// Program is the name of the program that loads the module, and of its package.
	Program = "reprosign-pkcs11"

	// DefaultTimeout is the default of [Config].Timeout.
	DefaultTimeout = time.Minute
)

// Config describes a device. Only URI is required.
type Config struct {
	URI URI
	// PIN is called for each login, so the PIN can be corrected while the device is open.
	// For a token without a PIN it is nil, or returns an empty PIN.
	PIN func() ([]byte, error)
	// State is the directory in which a refused PIN is recorded. If it is empty, the
	// refusal is kept only in memory until the device is closed, which is not enough for a
	// service.
	State string
	// Program is the path of [Program]. By default it is beside the running program, or in PATH.
	Program string
	// Timeout limits each call of the module, except the generation of a key.
	Timeout time.Duration
	Logger  *slog.Logger
}

// Device is a token. It is safe for concurrent use.
type Device struct {
	config Config
	// The device sends the same PIN for the session and for a signature, but a token may
	// expect different ones. Each kind of login has its own guard, so that a successful
	// login of one kind does not vouch for the other.
	userPIN, signaturePIN *pin.Guard

	life         context.Context // ends with Close
	end          context.CancelFunc
	sem          chan struct{} // the lock for the fields below
	session      *session      // nil until it is needed, and after a failure
	outputLogged bool          // a failed start's output was logged; reset by a successful start
}

var _ key.SHA256Device = (*Device)(nil)

// Open checks that the module is installed, finds [Program] unless c names its path, and
// returns the device. It does not contact the token, which may be absent. An error wraps
// [key.ErrMisconfigured].
func Open(c Config) (*Device, error) {
	if c.Program == "" {
		var err error
		if c.Program, err = process.Beside(Program); err != nil {
			return nil, fmt.Errorf("%w: the program %s is not installed; install the package of that name, or build it with a C compiler (make build)", key.ErrMisconfigured, Program)
		}
	}
	if _, err := os.Stat(c.URI.Module); err != nil {
		return nil, fmt.Errorf("%w: PKCS #11 module: %w; install it, or correct module-path in the URI", key.ErrMisconfigured, err)
	}
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	d := &Device{config: c, userPIN: pin.NewGuard(c.State), signaturePIN: pin.NewGuard(c.State), sem: make(chan struct{}, 1)}
	d.life, d.end = context.WithCancel(context.Background())
	return d, nil
}

// RequiresPIN finds the token that c selects, and reports whether it requires a PIN. It
// does not log in.
func RequiresPIN(ctx context.Context, c Config) (bool, error) {
	d, err := Open(c)
	if err != nil {
		return false, err
	}
	defer d.Close()
	m, err := d.startModule(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		return false, err
	}
	defer m.stop()
	token, err := m.findToken(ctx, c.URI)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	return token.Flags&ckfLoginRequired != 0, err
}

// Open implements [key.Device]. It refuses an id that several keys have.
func (d *Device) Open(ctx context.Context, id string) (key.Key, error) {
	o, err := d.lookUp(ctx, id)
	if err != nil {
		return nil, err
	}
	return &tokenKey{device: d, label: d.config.URI.label(id), public: o.public}, nil
}

// OpenSHA256 implements [key.SHA256Device].
func (d *Device) OpenSHA256(ctx context.Context, id string) (key.SHA256Key, error) {
	o, err := d.lookUp(ctx, id)
	if err != nil {
		return nil, err
	}
	k := &tokenKey{device: d, label: d.config.URI.label(id), public: o.public}
	return key.NewSHA256Key(id, k.public, func(ctx context.Context, digest []byte) ([]byte, error) {
		return k.requestSignature(ctx, ckmRSAPKCS, key.SHA256DigestInfo(digest))
	})
}

// Signatures implements [key.Device]. For a key that can sign, it returns [key.ErrNoCount].
func (d *Device) Signatures(ctx context.Context, id string) (uint64, error) {
	o, err := d.lookUp(ctx, id)
	if err != nil {
		return 0, err
	}
	// This key needs the PIN for each signature, so it cannot sign while the guard
	// withholds the PIN.
	if o.alwaysAuthenticate {
		if _, err := d.usablePIN(ctx, d.signaturePIN); err != nil {
			if ctx.Err() != nil {
				return 0, ctx.Err()
			}
			return 0, err
		}
	}
	return 0, key.ErrNoCount
}

// lookUp finds the key id in the token. A read-only session is enough for that.
func (d *Device) lookUp(ctx context.Context, id string) (object, error) {
	if err := key.CheckID(id); err != nil {
		return object{}, err
	}
	return runInSession(ctx, d, false, func(ctx context.Context, s *session) (object, error) {
		return s.findKey(ctx, d.config.URI.label(id))
	})
}

// Close implements [key.Device]. It returns when [Program] has ended.
func (d *Device) Close() error {
	d.end()
	d.sem <- struct{}{}
	d.disconnect()
	<-d.sem
	return nil
}

// runInSession runs work with the device's session, in another goroutine. If writable is
// true, the session permits changes to the token. If ctx ends first, runInSession returns,
// but work continues. So a health check with a short timeout neither interrupts a login nor
// keeps a slow module from ever starting.
func runInSession[T any](ctx context.Context, d *Device, writable bool, work func(context.Context, *session) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	select {
	case d.sem <- struct{}{}:
	case <-ctx.Done():
		return none, ctx.Err()
	}
	done := make(chan result, 1)
	go func() {
		defer func() { <-d.sem }()
		var r result
		r.err = d.withSession(writable, func(s *session) (err error) {
			r.value, err = work(d.life, s)
			return err
		})
		done <- r
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// withSession calls work with a session, and connects first if necessary. If work fails in
// an existing session with an error that [needsNewSession], it restarts the module and
// retries once. Sessions expire, and many modules detect a reconnected token only when they
// start. The caller holds d.sem.
func (d *Device) withSession(writable bool, work func(*session) error) error {
	if d.life.Err() != nil {
		return key.ErrClosed
	}
	// Reuse the session if it is writable or need not be, and is still logged in.
	if s := d.session; s != nil && (s.writable || !writable) && s.loggedIn(d.life) {
		err := work(s)
		if !needsNewSession(err) {
			return err
		}
		// Do not warn if a key was merely not found in an old session (errStale), or if
		// the device is being closed.
		if !errors.Is(err, errStale) && !errors.Is(err, key.ErrClosed) {
			d.config.Logger.WarnContext(d.life, "starting the PKCS #11 module again", slog.Any("reason", err))
		}
	}
	d.disconnect()
	var err error
	if d.session, err = d.connect(d.life, writable); err != nil {
		return err
	}
	err = work(d.session)
	if needsNewSession(err) {
		d.disconnect()
	}
	return err
}

// needsNewSession reports whether a new session might avoid err. That is assumed for every
// error except key.ErrMisconfigured.
func needsNewSession(err error) bool { return err != nil && !errors.Is(err, key.ErrMisconfigured) }

func (d *Device) disconnect() {
	if d.session != nil {
		d.session.stop()
		d.session = nil
	}
}

// The values of CKA_EC_PARAMS that mean Ed25519, in DER.
var (
	curveName     = []byte("\x13\x0cedwards25519")
	curveOID      = []byte{0x06, 0x03, 0x2b, 0x65, 0x70}                                     // 1.3.101.112, RFC 8410
	curveOfGnuPG  = []byte{0x06, 0x09, 0x2b, 0x06, 0x01, 0x04, 0x01, 0xda, 0x47, 0x0f, 0x01} // 1.3.6.1.4.1.11591.15.1, on OpenPGP cards
	ed25519Curves = [][]byte{curveName, curveOID, curveOfGnuPG}
)

// The prefixes that may precede the 32 bytes of an Ed25519 key in CKA_EC_POINT. Since
// version 3.1 the standard specifies no prefix; earlier versions were unclear.
var (
	octetString   = []byte{0x04, 0x20}
	bitString     = []byte{0x03, 0x21, 0x00}
	pointPrefixes = [][]byte{nil, octetString, bitString}
)

// absenceLifetime is how long after its start a session is trusted when it finds no key.
// After that, the search is repeated in a new session, because some modules list their keys
// only when they start, or find nothing once their token has been unplugged.
const absenceLifetime = time.Minute

var (
	errNoKey    = errors.New("no private key")
	errStale    = fmt.Errorf("%w: the module no longer finds the key", key.ErrUnavailable)
	errNoPublic = fmt.Errorf("%w: the token does not return its public key; store one public key with the same label and CKA_ID", key.ErrMisconfigured)
)

// object is a private key that can sign.
type object struct {
	handle             uint
	public             crypto.PublicKey
	alwaysAuthenticate bool // each signature requires the PIN
}

// attributes holds an object's attribute values by type. An attribute that the module does
// not return is empty.
type attributes map[uint][]byte

// nameOf returns the attribute that identifies the key with label: CKA_ID if label has the
// form id.HEX, and otherwise CKA_LABEL.
func nameOf(label string) cryptoki.Attribute {
	if digits, ok := strings.CutPrefix(label, "id."); ok {
		if value, err := hex.DecodeString(digits); err == nil && len(value) > 0 {
			return data(ckaID, value)
		}
	}
	return data(ckaLabel, []byte(label))
}

// findKey returns the private key with label, and its public key. It fails if there are
// several, or if the key may not sign. If there is none, the error wraps errNoKey, or is
// errStale if the session may be out of date.
func (s *session) findKey(ctx context.Context, label string) (object, error) {
	// Do not filter by CKA_SIGN or CKA_KEY_TYPE: with them, YubiHSM 2 finds no Ed25519 key.
	found, err := s.find(ctx, ckoPrivateKey, nameOf(label))
	switch {
	case err != nil:
		return object{}, err
	// The session may be out of date: it has found this key before, or it is older than
	// absenceLifetime.
	case len(found) == 0 && (s.found[label] || time.Since(s.began) > absenceLifetime):
		return object{}, errStale // makes the caller retry in a new session
	case len(found) == 0:
		return object{}, fmt.Errorf("%w: token %q has %w %q; check the token, or name the label with key-label in the URI", key.ErrMisconfigured, s.token.Label, errNoKey, label)
	case len(found) > 1:
		return object{}, fmt.Errorf("%w: token %q has several private keys %q; give the others another label, or name the key as id.HEX by its CKA_ID", key.ErrMisconfigured, s.token.Label, label)
	}
	s.found[label] = true
	private, err := s.read(ctx, found[0], ckaSign, ckaAlwaysAuthenticate, ckaKeyType, ckaLabel, ckaID)
	if err != nil {
		return object{}, err
	}
	if bytes.Equal(private[ckaSign], []byte{0}) {
		return object{}, fmt.Errorf("%w: key %q is not permitted to sign (CKA_SIGN)", key.ErrMisconfigured, label)
	}
	public, err := s.findPublic(ctx, found[0], private)
	if err == nil {
		err = key.CheckPublic(public)
	}
	if err != nil {
		return object{}, fmt.Errorf("key %q: %w", label, err)
	}
	return object{handle: found[0], public: public, alwaysAuthenticate: bytes.Equal(private[ckaAlwaysAuthenticate], []byte{1})}, nil
}

// findPublic returns the public key of the private key handle. It first reads the private
// key's own attributes, because some modules have no public key object. It then searches
// for such an object by label and CKA_ID, because other modules return an Ed25519 point
// only there.
func (s *session) findPublic(ctx context.Context, handle uint, private attributes) (crypto.PublicKey, error) {
	var publicTypes []uint
	switch kind := private[ckaKeyType]; {
	case bytes.Equal(kind, ulong(ckkRSA)):
		publicTypes = []uint{ckaModulus, ckaPublicExponent, ckaPublicKeyInfo}
	case bytes.Equal(kind, ulong(ckkECEdwards)):
		publicTypes = []uint{ckaECParams, ckaECPoint, ckaPublicKeyInfo}
	default:
		return nil, fmt.Errorf("%w: neither an Ed25519 nor an RSA key; ECDSA is not supported", key.ErrMisconfigured)
	}
	values, err := s.read(ctx, handle, publicTypes...)
	if err != nil {
		return nil, err
	}
	if public, err := parsePublic(values); !errors.Is(err, errNoPublic) {
		return public, err
	}
	label, id := data(ckaLabel, private[ckaLabel]), data(ckaID, private[ckaID])
	// Search by both attributes, and then by each alone. Skip a search that needs an
	// attribute which the private key lacks, and accept only a unique match.
	for _, wanted := range []template{{label, id}, {id}, {label}} {
		if slices.ContainsFunc(wanted, func(a cryptoki.Attribute) bool { return len(a.Value) == 0 }) {
			continue
		}
		found, err := s.find(ctx, ckoPublicKey, wanted...)
		if err != nil {
			return nil, err
		}
		if len(found) == 1 {
			if values, err = s.read(ctx, found[0], publicTypes...); err != nil {
				return nil, err
			}
			return parsePublic(values)
		}
	}
	return nil, errNoPublic
}

// parsePublic returns the public key in values: an Ed25519 point, an RSA modulus and
// exponent, or else CKA_PUBLIC_KEY_INFO. It returns errNoPublic if there is none.
func parsePublic(values attributes) (crypto.PublicKey, error) {
	curve, point := values[ckaECParams], values[ckaECPoint]
	if len(curve) > 0 && !contains(ed25519Curves, curve) {
		return nil, fmt.Errorf("%w: its curve is not Ed25519", key.ErrMisconfigured)
	}
	if start := len(point) - ed25519.PublicKeySize; start >= 0 && contains(pointPrefixes, point[:start]) {
		return ed25519.PublicKey(point[start:]), nil
	}
	n, e := new(big.Int).SetBytes(values[ckaModulus]), new(big.Int).SetBytes(values[ckaPublicExponent])
	if n.Sign() > 0 && e.Sign() > 0 && e.BitLen() < 32 {
		return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
	}
	if public, err := x509.ParsePKIXPublicKey(values[ckaPublicKeyInfo]); err == nil {
		return public, nil
	}
	return nil, errNoPublic
}

func contains(list [][]byte, value []byte) bool {
	return slices.ContainsFunc(list, func(v []byte) bool { return bytes.Equal(v, value) })
}

// find returns the handles of objects of class that have the wanted attributes.
func (s *session) find(ctx context.Context, class uint, wanted ...cryptoki.Attribute) ([]uint, error) {
	a, err := s.call(ctx, "searching for a key", cryptoki.Request{Call: cryptoki.Find, Template: append(template{number(ckaClass, class)}, wanted...)})
	return a.Objects, err
}

// read returns an object's attributes of the given types. It requests them one at a time,
// because many modules return none if one is missing.
func (s *session) read(ctx context.Context, handle uint, types ...uint) (attributes, error) {
	values := attributes{}
	for _, t := range types {
		a, err := s.call(ctx, "reading a key", cryptoki.Request{Call: cryptoki.Read, Object: handle, Attribute: t})
		if err != nil && !hasCode(err, ckrAttributeTypeInvalid, ckrAttributeSensitive) {
			return nil, err
		}
		values[t] = a.Data
	}
	return values, nil
}

// sha512DigestInfo precedes the digest in an RSA signature (RFC 8017, section 9.2).
var sha512DigestInfo = []byte{0x30, 0x51, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x03, 0x05, 0x00, 0x04, 0x40}

// tokenKey is a key in the token. It stores the label and not a handle, because handles end
// with their session.
type tokenKey struct {
	device *Device
	label  string
	public crypto.PublicKey
}

// Public implements [key.Key].
func (k *tokenKey) Public() crypto.PublicKey { return k.public }

// Sign implements [key.Key].
func (k *tokenKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	if err := key.CheckDigest(digest); err != nil {
		return nil, err
	}
	// Copy the digest, because the signing goroutine can outlast this call.
	mechanism, message := uint(ckmEdDSA), slices.Clone(digest)
	if _, ok := k.public.(*rsa.PublicKey); ok {
		mechanism, message = ckmRSAPKCS, slices.Concat(sha512DigestInfo, digest)
	}
	signature, err := k.requestSignature(ctx, mechanism, message)
	if err != nil {
		return nil, err
	}
	if err := key.Verify(k.public, digest, signature); err != nil {
		return nil, fmt.Errorf("key %q: %w", k.label, err)
	}
	return signature, nil
}

// requestSignature returns the token's signature over a message. The caller verifies it.
func (k *tokenKey) requestSignature(ctx context.Context, mechanism uint, message []byte) ([]byte, error) {
	return runInSession(ctx, k.device, false, func(ctx context.Context, s *session) ([]byte, error) {
		return k.sign(ctx, s, mechanism, message)
	})
}

func (k *tokenKey) sign(ctx context.Context, s *session, mechanism uint, message []byte) ([]byte, error) {
	o, err := s.findKey(ctx, k.label)
	if err != nil {
		return nil, err
	}
	if !key.SamePublic(k.public, o.public) {
		return nil, fmt.Errorf("%w: token %q now has another key with the label %q; connect the right token", key.ErrMisconfigured, s.token.Label, k.label)
	}
	doing := fmt.Sprintf("signing with key %q", k.label)
	if _, err := s.call(ctx, doing, cryptoki.Request{Call: cryptoki.BeginSign, Object: o.handle, Mechanism: mechanism}); err != nil {
		return nil, err
	}
	if o.alwaysAuthenticate {
		// Reload the token's flags, because another program may have used up PIN tries
		// since the session began.
		s.token, err = s.findToken(ctx, k.device.config.URI)
		if err == nil {
			err = k.device.login(ctx, s, ckuContextSpecific, k.device.signaturePIN)
		}
		if err != nil {
			return nil, err
		}
	}
	a, err := s.call(ctx, doing, cryptoki.Request{Call: cryptoki.Sign, Data: message})
	return a.Data, s.adviseOnModule(err)
}

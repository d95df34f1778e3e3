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
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/reprosign/reprosign/internal/base/process"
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

package pkcs11

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/cryptoki"
	"github.com/reprosign/reprosign/internal/keys/pin"
	"github.com/reprosign/reprosign/signer/key"
)

// session is a module with a session on the token, logged in if there is a PIN.
type session struct {
	*module
	token    cryptoki.Token
	writable bool
	began    time.Time
	found    map[string]bool // labels of the keys that it has seen
}

// connect starts the module, finds the token and logs in.
func (d *Device) connect(ctx context.Context, writable bool) (*session, error) {
	// Check the PIN first, so that the module is not started while the PIN is withheld.
	// login reads the PIN again.
	secret, err := d.usablePIN(ctx, d.userPIN)
	if err != nil {
		return nil, err
	}
	m, err := d.startModule(ctx)
	if err != nil {
		return nil, err
	}
	s := &session{module: m, writable: writable, found: map[string]bool{}}
	s.token, err = m.findToken(ctx, d.config.URI)
	if err == nil {
		err = s.open(ctx)
	}
	// Log in if a PIN is configured, or if the token requires one.
	if err == nil && (len(secret) > 0 || s.token.Flags&ckfLoginRequired != 0) {
		err = d.login(ctx, s, ckuUser, d.userPIN)
	}
	if err != nil {
		m.stop()
		return nil, err
	}
	s.began = time.Now()
	return s, nil
}

// open opens the session. If a read-only session fails with CKR_FUNCTION_FAILED, it tries a
// writable one, because the module of AWS CloudHSM before version 5.5 has no read-only
// sessions.
func (s *session) open(ctx context.Context) error {
	_, err := s.call(ctx, "opening a session", cryptoki.Request{Call: cryptoki.Open, Slot: s.token.Slot, Writable: s.writable})
	if !s.writable && hasCode(err, ckrFunctionFailed) {
		s.writable = true
		if s.open(ctx) == nil { // otherwise return the first error: a token may forbid writing
			return nil
		}
	}
	return err
}

// findToken returns the one initialized token that u selects. It fails if several match,
// because the PIN could go to the wrong token. Its errors contain no serial numbers,
// because they become the public reason why a release waits.
func (m *module) findToken(ctx context.Context, u URI) (cryptoki.Token, error) {
	a, err := m.call(ctx, "listing the tokens", cryptoki.Request{Call: cryptoki.Tokens})
	if err != nil {
		return cryptoki.Token{}, err
	}
	present := slices.DeleteFunc(a.Tokens, func(t cryptoki.Token) bool { return t.Flags&ckfTokenInitialized == 0 })
	selected := slices.DeleteFunc(slices.Clone(present), func(t cryptoki.Token) bool { return !u.selects(t) })
	switch {
	case len(selected) == 1:
		return selected[0], nil
	case len(selected) > 1:
		return cryptoki.Token{}, fmt.Errorf("%w: %d tokens match the URI; add %s= to it, as pkcs11-tool --list-slots shows it; their labels: %s", key.ErrLocked, len(selected), distinguishingSelector(selected), labels(selected))
	case len(present) > 0:
		return cryptoki.Token{}, fmt.Errorf("%w: no token matches the URI; connect it, or correct the URI; the module has: %s", key.ErrUnavailable, labels(present))
	default:
		return cryptoki.Token{}, fmt.Errorf("%w: the module has no initialized token; connect the token, and check that this user may access it", key.ErrUnavailable)
	}
}

func labels(tokens []cryptoki.Token) string {
	names := make([]string, len(tokens))
	for i, t := range tokens {
		names[i] = strconv.Quote(t.Label)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// loggedIn reports whether the session is still logged in, or the token needs no login. A
// token can end a login at any time.
func (s *session) loggedIn(ctx context.Context) bool {
	if s.token.Flags&ckfLoginRequired == 0 {
		return true
	}
	a, err := s.call(ctx, "checking the session", cryptoki.Request{Call: cryptoki.State})
	return err == nil && (a.State == cksROUserFunctions || a.State == cksRWUserFunctions)
}

func (d *Device) readPIN() ([]byte, error) {
	if d.config.PIN == nil {
		return nil, nil
	}
	secret, err := d.config.PIN()
	if err == nil {
		secret, err = input.PIN(secret)
	}
	if err != nil {
		// Not ErrMisconfigured, so that the signer waits instead of treating its keys as
		// deleted.
		return nil, fmt.Errorf("%w: PIN of the token: %w", key.ErrLocked, err)
	}
	return secret, nil
}

// usablePIN returns the PIN, which may be empty. It fails if guard withholds the PIN, which
// it does after a refusal so that retries cannot lock the token.
func (d *Device) usablePIN(ctx context.Context, guard *pin.Guard) ([]byte, error) {
	secret, err := d.readPIN()
	if err != nil || len(secret) == 0 {
		return nil, err
	}
	if err := guard.Check(ctx, secret); err != nil {
		return nil, guardError(err)
	}
	return secret, nil
}

// login logs in to the session, and records the outcome with guard. userType is ckuUser
// for the session itself, or ckuContextSpecific for a single signature. login is the only
// function that sends a PIN. It sends none if the token is locked or has only one try
// left.
func (d *Device) login(ctx context.Context, s *session, userType uint, guard *pin.Guard) error {
	secret, err := d.readPIN()
	if err != nil {
		return err
	}
	switch flags := s.token.Flags; {
	case flags&ckfUserPINLocked != 0:
		return fmt.Errorf("%w: the PIN of token %q is locked; unlock it with the vendor's tool", key.ErrLocked, s.token.Label)
	case flags&ckfUserPINFinalTry != 0:
		return fmt.Errorf("%w: one more wrong PIN locks token %q, so none is sent; log in once with the vendor's tool or pkcs11-tool --login", key.ErrLocked, s.token.Label)
	case len(secret) == 0:
		return fmt.Errorf("%w: token %q requires a PIN; specify the file that contains it", key.ErrLocked, s.token.Label)
	case flags&ckfUserPINCountLow != 0 && userType == ckuUser:
		d.config.Logger.WarnContext(ctx, "the token has seen a wrong PIN since its last login", slog.String("token", s.token.Label))
	}
	// The guard takes the number of tries left. A token reports only whether it has counted
	// a wrong PIN, so 1 stands for none counted, and 0 for some.
	triesLeft := 1
	if s.token.Flags&ckfUserPINCountLow != 0 {
		triesLeft = 0
	}
	try, err := guard.Begin(ctx, secret, triesLeft)
	if err != nil {
		return guardError(err)
	}
	// Closing the device does not cancel the login: with an unknown outcome, the guard
	// could withhold the PIN until a person intervenes.
	_, err = s.call(context.WithoutCancel(ctx), "logging in", cryptoki.Request{Call: cryptoki.Login, User: userType, Data: secret})
	// End returns an error if the guard withholds the PIN from now on, or cannot update its
	// record.
	withheldErr := try.End(outcome(err))
	// If the guard has no objection, the token's result stands, and an existing login
	// counts as success. Otherwise report the guard's error, together with the token's
	// error code if there is one.
	switch e, ok := errors.AsType[*moduleError](err); {
	case withheldErr == nil && hasCode(err, ckrUserAlreadyLoggedIn):
		return nil
	case withheldErr == nil:
		return err
	case hasCode(err, ckrPINLocked, ckrPINExpired):
		return fmt.Errorf("%w; %w", err, withheldErr)
	case ok:
		return guardError(fmt.Errorf("token %q answered %s: %w", s.token.Label, e.name, withheldErr))
	default:
		return guardError(withheldErr)
	}
}

// outcome maps the result of a login to whether the token accepted the PIN, refused it, or
// did not check it.
func outcome(err error) pin.Outcome {
	switch {
	case err == nil:
		return pin.Accepted
	// YubiHSM 2 returns CKR_ARGUMENTS_BAD for a PIN of the wrong length.
	case hasCode(err, ckrPINIncorrect, ckrPINInvalid, ckrPINLenRange, ckrPINLocked, ckrPINExpired, ckrArgumentsBad):
		return pin.Refused
	case hasCode(err, ckrUserAlreadyLoggedIn, ckrUserPINNotInitialized, ckrTokenNotPresent, ckrSessionCount, ckrSessionHandleInvalid):
		return pin.Unchecked
	default:
		return pin.Unknown
	}
}

// guardError converts an error of package pin to the matching error of package key.
func guardError(err error) error {
	switch {
	case errors.Is(err, pin.ErrWithheld):
		return fmt.Errorf("%w: %w", key.ErrUnauthorized, err)
	case errors.Is(err, context.Canceled):
		return key.ErrClosed
	default:
		return fmt.Errorf("%w: %w", key.ErrUnavailable, err)
	}
}

package pkcs11

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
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

const (
	// generateTimeout limits the generation of a key. Small devices take minutes for RSA-4096.
	generateTimeout = 15 * time.Minute

	// stopTimeout is how long the program has to exit by itself.
	stopTimeout = 5 * time.Second

	// maxOutputBytes is how much of a module's output is kept for an error.
	maxOutputBytes = 400
)

// module is a running [Program] that has loaded the PKCS #11 module. It handles one call at
// a time.
type module struct {
	process           *process.Process
	requests, answers *os.File
	conn              *cryptoki.Conn
	output            headBuffer // read it only after stop
	timeout           time.Duration
}

// startModule starts [Program] and makes it load the module. Here and in [module.call], the
// end of ctx is reported as key.ErrClosed, because the context of a session ends only when
// the device is closed.
func (d *Device) startModule(ctx context.Context) (*module, error) {
	if ctx.Err() != nil {
		return nil, key.ErrClosed
	}
	c := d.config
	theirRequests, requests, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, err)
	}
	answers, theirAnswers, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, errors.Join(err, requests.Close(), theirRequests.Close()))
	}
	m := &module{requests: requests, answers: answers, conn: cryptoki.NewConn(answers, requests), timeout: c.Timeout}
	m.process, err = process.Start(process.Command{
		Program: c.Program, Args: []string{cryptoki.Protocol}, Env: c.URI.Env,
		Stdin: theirRequests, Stdout: theirAnswers, Stderr: &m.output,
	})
	// Close the child's ends of the pipes, or its exit would go unnoticed.
	_, _ = theirRequests.Close(), theirAnswers.Close()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, errors.Join(err, requests.Close(), answers.Close()))
	}
	_, err = m.call(ctx, "loading the module", cryptoki.Request{Call: cryptoki.Load, Module: c.URI.Module})
	if err == nil {
		d.outputLogged = false
		return m, nil
	}
	if e, ok := errors.AsType[*moduleError](err); ok {
		err = fmt.Errorf("%w: the module does not start (%s); check that it reaches its device and finds its configuration (module-env in the URI)", key.ErrUnavailable, e.name)
	}
	m.stop()
	// The output is shown only here, before any PIN is sent, because a module that is being
	// debugged prints its arguments. The output is attached as advice and is not in the
	// error's text, which can become public.
	output := words.Plain(strings.Join(strings.Fields(string(m.output)), " "))
	if output == "" {
		return nil, err
	}
	if !d.outputLogged {
		c.Logger.WarnContext(ctx, "the PKCS #11 module does not start", slog.String("output", output))
		d.outputLogged = true
	}
	return nil, failure.Advise(err, "the module printed: %s", output)
}

// call sends r to the module and returns its response. doing describes the call in errors.
// If the module returns an error code, the error is a [moduleError]. After any other error,
// only stop may be called.
func (m *module) call(ctx context.Context, doing string, r cryptoki.Request) (cryptoki.Answer, error) {
	limit := m.timeout
	if r.Call == cryptoki.Generate {
		limit = max(limit, generateTimeout)
	}
	callCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	// Send and Receive take no context, so interrupt them by expiring the deadlines of
	// the pipes.
	stopInterrupt := context.AfterFunc(callCtx, func() {
		_, _ = m.requests.SetDeadline(time.Now()), m.answers.SetDeadline(time.Now())
	})
	var a cryptoki.Answer
	err := m.conn.Send(r)
	if err == nil {
		err = m.conn.Receive(&a)
	}
	if !stopInterrupt() {
		err = os.ErrDeadlineExceeded // even after a response, because the pipes' deadlines have passed
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return a, key.ErrClosed
	case errors.Is(err, os.ErrDeadlineExceeded):
		return a, fmt.Errorf("%w: %s: the module did not answer within %v", key.ErrUnavailable, doing, limit)
	case err != nil:
		m.stop()
		if errors.Is(err, io.EOF) {
			return a, fmt.Errorf("%w: %s: the module crashed (%s of %s)", key.ErrUnavailable, doing, m.process.Ended(), Program)
		}
		return a, fmt.Errorf("%w: %s: no answer from %s (%s): %w", key.ErrUnavailable, doing, Program, m.process.Ended(), err)
	case a.Code != 0:
		return a, &moduleError{doing: doing, code: a.Code, name: a.Failure}
	case a.Failure != "":
		return a, fmt.Errorf("%w: %s: %s", key.ErrUnavailable, doing, words.Plain(a.Failure))
	}
	return a, nil
}

// stop ends the program and waits for it to exit. It may be called more than once.
func (m *module) stop() {
	_ = m.requests.Close() // the program then closes its session
	m.process.Stop(stopTimeout)
	_ = m.answers.Close()
}

// headBuffer keeps the first [maxOutputBytes] that are written to it.
type headBuffer []byte

func (b *headBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxOutputBytes-len(*b))]...)
	return len(p), nil
}

// moduleError is an error code that the module returned for a call. It unwraps to the
// matching error of package key.
type moduleError struct {
	// doing describes the call, such as "logging in".
	doing string
	code  uint
	name  string // the code's name, such as CKR_PIN_LOCKED
}

func (e *moduleError) Error() string {
	meaning, kind := e.meaning()
	return fmt.Sprintf("%v: %s: %s (%s)", kind, e.doing, meaning, e.name)
}

func (e *moduleError) Unwrap() error {
	_, kind := e.meaning()
	return kind
}

// meaning returns an explanation of the code for the operator, and the matching error of
// package key.
func (e *moduleError) meaning() (string, error) {
	switch e.code {
	case ckrDeviceRemoved, ckrTokenNotPresent:
		return "the token is unplugged or unreachable; connect it", key.ErrUnavailable
	case ckrSessionCount:
		return "the token is busy: other programs use all its sessions", key.ErrUnavailable
	case ckrSessionClosed, ckrSessionHandleInvalid:
		return "the token ended the session", key.ErrUnavailable
	case ckrDeviceMemory:
		return "the token is full; delete unused objects, or read out its audit log if it has one", key.ErrLocked
	case ckrUserNotLoggedIn:
		return "the token requires a PIN; specify the file that contains it", key.ErrLocked
	case ckrUserPINNotInitialized:
		return "the token has no user PIN yet; set one with the vendor's tool", key.ErrLocked
	case ckrPINLocked:
		return "the PIN is locked; unlock it with the vendor's tool", key.ErrLocked
	case ckrPINExpired:
		return "the PIN has expired; change it with the vendor's tool", key.ErrLocked
	case ckrMechanismInvalid, ckrKeySizeRange, ckrKeyTypeInconsistent, ckrCurveNotSupported, ckrFunctionNotSupported:
		return "the token does not support this for this type of key", key.ErrMisconfigured
	case ckrDataInvalid, ckrDataLenRange:
		return "the key does not sign this digest; OpenPGP requires a key for SHA-512, and Secure Boot one for SHA-256", key.ErrMisconfigured
	case ckrKeyFunctionNotPermitted, ckrFunctionRejected, ckrTokenWriteProtected, ckrSessionReadOnly:
		return "the token does not permit it; check the rights of the user and of the key", key.ErrMisconfigured
	case ckrAttributeTypeInvalid, ckrAttributeValueInvalid, ckrTemplateIncomplete, ckrTemplateInconsistent, ckrDomainParamsInvalid:
		return "the token does not accept the attributes", key.ErrMisconfigured
	default:
		return "the module reports a failure; see its log", key.ErrUnavailable
	}
}

// hasCode reports whether err is a [moduleError] with one of codes.
func hasCode(err error, codes ...uint) bool {
	e, ok := errors.AsType[*moduleError](err)
	return ok && slices.Contains(codes, e.code)
}

// adviseOnModule adds advice to err if the token is a NetHSM, which the signer can use
// without a PKCS #11 module. That avoids two faults of version 2 of the NetHSM's module: it
// names a new key after its CKA_ID, and reports too short a length for an Ed25519
// signature.
func (s *session) adviseOnModule(err error) error {
	if err == nil || s.token.Model != "NetHSM" {
		return err
	}
	return fmt.Errorf("%w; use a NetHSM without its PKCS #11 module: --hsm https://ADDRESS, or nethsm.url in the signer's configuration", err)
}

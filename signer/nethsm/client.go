package nethsm

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	apiPath = "/api/v1/"

	// maxAttempts limits how often the client tries one request after network errors. The
	// pause between two attempts starts at firstPause, and doubles up to longestPause.
	maxAttempts  = 3
	firstPause   = 250 * time.Millisecond
	longestPause = time.Second

	// overloadBackoff is how long the client sends nothing after status 429 or 503.
	overloadBackoff = time.Second

	// loginPause is how long the client does not send credentials that the device has refused. After each refusal, the
	// device locks out all clients with this address and user name for a second.
	loginPause = time.Minute

	maxResponseBytes = 64 << 10 // the default limit of a response body
	// maxListBytes limits the larger JSON responses, such as a list of keys.
	maxListBytes = 16 << 20
	// maxDrainBytes limits how much of an unread body is discarded so that the connection
	// can be reused.
	maxDrainBytes = 256 << 10
)

// client sends requests to one device over persistent connections, at most Config.Workers
// at a time.
type client struct {
	config  Config
	base    *url.URL
	http    *http.Client
	logger  *slog.Logger
	metrics *metrics
	slots   chan struct{} // a token per request in flight

	mu            sync.Mutex
	closed        bool
	resumeAt      time.Time         // the client sends nothing before this time
	refused       [sha256.Size]byte // digest of the passphrase that the device refused last, or zero
	refusedBefore [sha256.Size]byte // digest of the passphrase that it refused before that one; see [Changing]
	refusedSince  time.Time         // when the device first refused the last passphrase
	loginAt       time.Time         // when a single request may try that passphrase again
}

func newClient(config Config) (*client, error) {
	base, err := config.check()
	if err != nil {
		return nil, fmt.Errorf("configuring the NetHSM: %w", err)
	}
	config.Workers = cmp.Or(config.Workers, 1)
	config.RequestTimeout = cmp.Or(config.RequestTimeout, defaultRequestTimeout)
	logger := cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	return &client{
		config:  config,
		base:    base,
		http:    newHTTPClient(config),
		logger:  logger.With(slog.String("device", base.Host)),
		metrics: newMetrics(base.Host),
		slots:   make(chan struct{}, config.Workers),
	}, nil
}

// newHTTPClient returns a client that uses no proxy and follows no redirect, so that only the device gets the passphrase.
func newHTTPClient(config Config) *http.Client {
	return httpclient.New(httpclient.Options{
		TLS: config.Trust.tlsConfig(), HTTP1: true, RawBody: true,
		DialTimeout: connectTimeout, HandshakeTimeout: connectTimeout, IdleTimeout: idleTimeout, MaxConns: config.Workers,
	})
}

// request is one call of the API.
type request struct {
	name        string // for metrics and logs
	method      string
	path        string // after /api/v1/, escaped
	body        []byte
	stream      *secretBody // replaces body; sent once and then zeroed
	contentType string
	accept      string
	limit       int64 // maximum size of the response body; 0 is maxResponseBytes
	public      bool  // sent without credentials
	repeat      bool  // may be sent again after a network error, because it changes at most a counter in the device
	secret      bool  // the body holds a passphrase or key, so errors leave out the device's message, which could quote it
	// beforeSend, if set, is called before each attempt. An error from it cancels the
	// request.
	beforeSend func() error
	timeout    time.Duration         // used if longer than Config.RequestTimeout
	explain    func(*response) error // maps a response to a specific error, or returns nil
}

// response is an HTTP response from the device, with its body read.
type response struct {
	status int
	header http.Header
	body   []byte
}

// do sends r, and returns the response if its status is 2xx or 304. If r.repeat is set, it
// retries network errors, up to maxAttempts in total. It does not retry an error status,
// except as [client.sendWithEitherPassphrase] describes.
func (c *client) do(ctx context.Context, r request) (*response, error) {
	for attempt := 1; ; attempt++ {
		resp, err := c.sendWithEitherPassphrase(ctx, r)
		if !r.public {
			c.metrics.updateReady(err)
		}
		var network *networkError
		networkFailed := errors.As(err, &network)
		mayRepeat := r.repeat && attempt < maxAttempts
		if !networkFailed || !mayRepeat {
			return resp, err
		}
		c.metrics.retries.Inc()
		c.logger.WarnContext(ctx, "retrying a request", slog.String("request", r.name), slog.Int("attempt", attempt), slog.Any("error", err))
		if err := retry.Sleep(ctx, retry.Backoff(firstPause, longestPause, attempt-1)); err != nil {
			return nil, err
		}
	}
}

// networkError is the error of a request that got no complete response. It unwraps to
// key.ErrUnavailable and not to its cause, so that the timeout of one attempt is not
// mistaken for the end of the caller's context.
type networkError struct{ cause error }

func (e *networkError) Error() string {
	if errors.Is(e.cause, context.DeadlineExceeded) && !e.failedToConnect() {
		return fmt.Sprintf("%v: no answer: %v: it may be busy, as while it generates an RSA key: wait and retry, and check that this machine can reach it",
			key.ErrUnavailable, e.cause)
	}
	return fmt.Sprintf("%v: no answer: %v: check that it is switched on and that this machine can reach it", key.ErrUnavailable, e.cause)
}
func (e *networkError) Unwrap() error { return key.ErrUnavailable }

// failedToConnect reports whether the client could not connect, so that the device cannot have received the request.
func (e *networkError) failedToConnect() bool {
	var dial *net.OpError
	return errors.As(e.cause, &dial) && dial.Op == "dial"
}

// sendOnce makes one attempt at a request, after it has waited for a slot. If the device is
// locked or refuses the credentials, it queries the device's state for a more precise
// error.
func (c *client) sendOnce(ctx context.Context, r request) (*response, error) {
	if err := c.takeSlot(ctx); err != nil {
		return nil, err
	}
	defer func() { <-c.slots }()
	attemptCtx, cancel := context.WithTimeout(ctx, max(c.config.RequestTimeout, r.timeout))
	defer cancel()
	resp, err := c.exchange(attemptCtx, r)
	if errors.Is(err, key.ErrLocked) || errors.Is(err, key.ErrUnauthorized) {
		err = c.explainByState(attemptCtx, err)
	}
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err() // the caller's cancellation takes precedence over the network error
	}
	return resp, err
}

// exchange sends r once, and converts an error status to an error. The caller holds a slot.
func (c *client) exchange(ctx context.Context, r request) (*response, error) {
	req, passphrase, err := c.newHTTPRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	if r.beforeSend != nil {
		if err := r.beforeSend(); err != nil {
			return nil, fmt.Errorf("recording the attempt: %w", err)
		}
	}
	started := time.Now()
	resp, err := c.roundTrip(req, r)
	c.metrics.observe(r.name, resp, err, time.Since(started))
	if err != nil {
		return nil, err
	}
	c.recordStatus(ctx, resp.status, passphrase)
	if r.explain != nil {
		if err := r.explain(resp); err != nil {
			return nil, err
		}
	}
	// Errors are logged, so they must not quote a response that could contain a secret.
	quotesPassphrase := passphrase != "" && bytes.Contains(resp.body, []byte(passphrase))
	if err := statusError(resp, r.secret || quotesPassphrase); err != nil {
		return nil, err
	}
	return resp, nil
}

// takeSlot waits for a free slot in c.slots, and then until c.resumeAt. If it returns nil,
// the caller must release the slot.
func (c *client) takeSlot(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case c.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	c.mu.Lock()
	closed, wait := c.closed, time.Until(c.resumeAt)
	c.mu.Unlock()
	err := key.ErrClosed
	if !closed {
		err = retry.Sleep(ctx, wait)
	}
	if err != nil {
		<-c.slots
	}
	return err
}

// newHTTPRequest returns the HTTP request for r, and the passphrase in it. The passphrase is empty if r is public.
func (c *client) newHTTPRequest(ctx context.Context, r request) (*http.Request, string, error) {
	req, err := http.NewRequestWithContext(ctx, r.method, c.base.Scheme+"://"+c.base.Host+apiPath+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, "", fmt.Errorf("%w: building the request: %w", key.ErrMisconfigured, err)
	}
	if r.stream != nil {
		req.Body = r.stream
		req.GetBody = nil
		req.ContentLength = int64(len(r.stream.data))
	}
	if r.contentType != "" {
		req.Header.Set("Content-Type", r.contentType)
	}
	if r.accept != "" {
		req.Header.Set("Accept", r.accept)
	}
	if r.public {
		return req, "", nil
	}
	if err := c.config.checkUser(); err != nil {
		return nil, "", err
	}
	text, err := c.config.Passphrase()
	if err != nil {
		return nil, "", fmt.Errorf("obtaining the passphrase of user %q: %w", c.config.User, err)
	}
	passphrase, err := c.choosePassphrase(text)
	if err != nil {
		return nil, "", err
	}
	if err := checkPassphrase(passphrase); err != nil {
		return nil, "", fmt.Errorf("user %q: %w", c.config.User, err)
	}
	req.SetBasicAuth(c.config.User, passphrase)
	return req, passphrase, nil
}

// admitLogin returns an error if passphrase is the one that the device refused last, so
// that it is not sent. It still admits one request in each [loginPause], because the
// device also refuses the right passphrase while it cannot read its users.
func (c *client) admitLogin(passphrase string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refused != sha256.Sum256([]byte(passphrase)) {
		return nil
	}
	now := time.Now()
	if now.Before(c.loginAt) {
		return fmt.Errorf("%w: the device refuses user %q since %s and is asked again at %s: correct the passphrase if it is wrong, otherwise check why the device cannot read its users",
			key.ErrUnauthorized, c.config.User, c.refusedSince.UTC().Format(time.RFC3339), c.loginAt.UTC().Format(time.RFC3339))
	}
	c.loginAt = now.Add(loginPause)
	return nil
}

func (c *client) roundTrip(req *http.Request, r request) (*response, error) {
	resp, err := c.http.Do(req)
	if err != nil {
		var certificate *tls.CertificateVerificationError
		switch {
		case errors.Is(err, errPin):
			return nil, fmt.Errorf("%w: %w: ask the device's administrator for its TLS fingerprint, and correct it only then", key.ErrMisconfigured, err)
		case errors.As(err, &certificate):
			return nil, fmt.Errorf("%w: %w: install a certificate of an authority the system knows, or trust the device's TLS fingerprint", key.ErrMisconfigured, err)
		}
		return nil, &networkError{err}
	}
	defer func() {
		_, _ = io.CopyN(io.Discard, resp.Body, maxDrainBytes) // a connection is reused only if its response was read to the end
		_ = resp.Body.Close()
	}()
	limit := cmp.Or(r.limit, maxResponseBytes)
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return nil, &networkError{err}
	}
	if int64(len(body)) > limit {
		return nil, fmt.Errorf("%w: answer of more than %d bytes", key.ErrUnavailable, limit)
	}
	return &response{status: resp.StatusCode, header: resp.Header, body: body}, nil
}

// recordStatus updates the client's state from the status of a response to a request that
// carried passphrase. It records that the device refused the passphrase, accepts it again,
// or needs a backoff.
func (c *client) recordStatus(ctx context.Context, status int, passphrase string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sentDigest := sha256.Sum256([]byte(passphrase))
	switch {
	case status == http.StatusUnauthorized && passphrase != "":
		now := time.Now()
		if c.refused != sentDigest {
			c.refusedBefore = c.refused
			c.refused = sentDigest
			c.refusedSince = now
		}
		c.loginAt = now.Add(loginPause)
		c.logger.ErrorContext(ctx, "the device refuses the credentials, nothing is signed", slog.String("user", c.config.User),
			slog.Time("since", c.refusedSince), slog.Time("again", c.loginAt))
	case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		c.resumeAt = time.Now().Add(overloadBackoff)
	// The device accepts a passphrase that it had refused, so forget that refusal.
	case succeeded(status) && c.refusedBefore == sentDigest:
		c.refusedBefore = [sha256.Size]byte{}
	case succeeded(status) && c.refused == sentDigest:
		c.refused = [sha256.Size]byte{}
		c.logger.InfoContext(ctx, "the device accepts the credentials again", slog.String("user", c.config.User))
	}
}

func (c *client) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.http.CloseIdleConnections()
}

// nextSeparator precedes the second of two passphrases.
const nextSeparator = "\nnext passphrase: "

// Changing combines the current and the next passphrase into one value, which
// [Config].Passphrase can return while an administrator changes the passphrase. The
// client uses one until the device refuses it, and then the other. So it does not matter
// when the passphrase is changed on the device, or whether that happens at all.
func Changing(current, next string) string { return current + nextSeparator + next }

// SplitChanging is the reverse of [Changing]. For a single passphrase, next is empty.
func SplitChanging(text string) (current, next string) {
	current, next, _ = strings.Cut(text, nextSeparator)
	return current, next
}

// choosePassphrase returns the passphrase to send, given text, the result of
// [Config].Passphrase. If text has two, it avoids the passphrase that the device refused
// last. If the device has refused both, they take turns, and [client.admitLogin] allows one
// try in each [loginPause].
func (c *client) choosePassphrase(text string) (string, error) {
	chosen, next := SplitChanging(text)
	if next == "" {
		return chosen, c.admitLogin(chosen)
	}
	c.mu.Lock()
	refusedLast, refusedBefore := c.refused, c.refusedBefore
	c.mu.Unlock()
	other := next
	// Start with the first passphrase, and swap the two if the device refused it last.
	if refusedLast == sha256.Sum256([]byte(chosen)) {
		chosen, other = next, chosen
	}
	// If the device has refused both, admitLogin limits the rate. It recognizes only the
	// passphrase that was refused last, which is other.
	if refusedBefore == sha256.Sum256([]byte(chosen)) {
		return chosen, c.admitLogin(other)
	}
	return chosen, nil
}

// sendWithEitherPassphrase sends a request. If the device refuses one of two passphrases, it has done nothing, so
// the request is sent again with the other.
func (c *client) sendWithEitherPassphrase(ctx context.Context, r request) (*response, error) {
	reply, err := c.sendOnce(ctx, r)
	if !errors.Is(err, key.ErrUnauthorized) {
		return reply, err
	}
	// A public request carries no credentials. A stream cannot be sent twice, because it is
	// zeroed after sending.
	if r.public || r.stream != nil {
		return reply, err
	}
	if !c.hasUntriedPassphrase() {
		return reply, err
	}
	// After a failed login, the device refuses all logins of the user for one second.
	if err := retry.Sleep(ctx, time.Second); err != nil {
		return nil, err
	}
	return c.sendOnce(ctx, r)
}

// hasUntriedPassphrase reports whether there are two passphrases, of which exactly one is
// recorded as refused.
func (c *client) hasUntriedPassphrase() bool {
	text, err := c.config.Passphrase()
	current, next := SplitChanging(text)
	c.mu.Lock()
	defer c.mu.Unlock()
	refused := func(passphrase string) bool {
		sum := sha256.Sum256([]byte(passphrase))
		return sum == c.refused || sum == c.refusedBefore
	}
	return err == nil && next != "" && refused(current) != refused(next)
}

// Specific errors that a caller can act on. An error wraps one of them in addition to an
// error of package key.
var (
	// ErrWrongPassphrase means that the device refused an unlock or backup passphrase. A
	// wrong user passphrase gives key.ErrUnauthorized instead.
	ErrWrongPassphrase = errors.New("wrong passphrase")

	// ErrNoBackupPassphrase means that the device makes no backup until [Admin.SetBackupPassphrase] was called.
	ErrNoBackupPassphrase = errors.New("the device has no backup passphrase")

	// ErrBadBackup means that the device began to read a backup and then refused it, for
	// example because it is truncated or damaged.
	ErrBadBackup = errors.New("the device refuses the backup")

	// ErrNewerBackup means that a backup has a format that the device's firmware does not
	// know yet.
	ErrNewerBackup = errors.New("the backup is of newer firmware than the device's")

	// ErrOldFirmware means that firmware before 3.0 refused an id. The advice skips 3.0,
	// whose RSA signatures are invalid.
	ErrOldFirmware = errors.New("the firmware takes only letters and digits in ids: update it to 3.1 or later")

	// ErrProvisioned means that the device is already provisioned, and so refuses a
	// restore.
	ErrProvisioned = errors.New("the device is provisioned already")
)

// maxMessageBytes limits how much of the device's message an error quotes.
const maxMessageBytes = 200

// statusError returns nil for a successful response, and otherwise an error with advice.
// The error quotes the device's message unless secret is true.
func statusError(resp *response, secret bool) error {
	if succeeded(resp.status) {
		return nil
	}
	advice, kind := adviceForStatus(resp.status)
	message := deviceMessage(resp.body)
	if resp.status == http.StatusBadRequest && strings.Contains(message, "ID may only contain alphanumeric characters.") {
		return fmt.Errorf("%w: %w", kind, ErrOldFirmware)
	}
	if resp.status == http.StatusInternalServerError && strings.HasPrefix(message, "Could not write to") {
		advice = "the device cannot write to its store, which is full or faulty: check its log, and delete keys that nobody needs"
	}
	err := fmt.Errorf("%w: status %d: %s", kind, resp.status, advice)
	if message != "" && !secret {
		err = fmt.Errorf("%w (the device says: %q)", err, message)
	}
	return err
}

// succeeded reports whether status is 2xx or 304, which the device returns if a tag to add
// is already there.
func succeeded(status int) bool {
	return status >= 200 && status < 300 || status == http.StatusNotModified
}

// explainByState queries the device's state after a request has failed with err. If the
// device does not respond or is not operational, it returns that as the more precise error.
// Otherwise it returns err. The query needs no credentials, so it also works if the device
// has refused them.
func (c *client) explainByState(ctx context.Context, err error) error {
	resp, stateErr := c.exchange(ctx, stateRequest)
	var network *networkError
	if errors.As(stateErr, &network) {
		return stateErr
	}
	if stateErr != nil {
		return err
	}
	h, stateErr := decodeResponse[health](resp)
	if stateErr != nil || h.State == operational {
		return err
	}
	return fmt.Errorf("%w: it is in state %.40q: %s", key.ErrLocked, h.State, adviceForState(h.State))
}

const operational = "Operational"

// adviceForState returns the operator's next step for a device that is not operational.
func adviceForState(state string) string {
	switch state {
	case "Locked":
		return "it was restarted, or locked by an administrator: have it unlocked"
	case "Unprovisioned":
		return "it is new or was reset, and holds no key: restore its backup, or correct the address"
	case "Failed":
		return "it cannot reach its store, as in a cluster without a majority: GET /api/v1/health/diagnose says more; " +
			"it resumes by itself when that is fixed, and unlocking does not help"
	}
	return "see its documentation"
}

// adviceForStatus returns what an operator should do about an HTTP status, and the kind of error that it stands for.
func adviceForStatus(status int) (advice string, kind error) {
	switch status {
	case http.StatusUnauthorized:
		return "user name or passphrase is wrong, or the device cannot read its users: correct the credential, do not try others", key.ErrUnauthorized
	case http.StatusForbidden:
		return "the user may not do this: check its role, its namespace and the tags of user and key", key.ErrMisconfigured
	case http.StatusNotFound:
		return "not found in the user's namespace: check the key id and the namespace", key.ErrMisconfigured
	case http.StatusPreconditionFailed:
		return "its state did not allow that: retry", key.ErrLocked
	case http.StatusTooManyRequests:
		return "a login failed less than a second ago: wait, and find out which client failed", key.ErrThrottled
	case http.StatusConflict:
		return "it exists already", key.ErrMisconfigured
	}
	if status >= 300 && status < 400 {
		return "the address redirects elsewhere and was not followed: correct the URL", key.ErrMisconfigured
	}
	if status >= 500 && status != http.StatusNotImplemented {
		return "the device had an internal error: wait, and check its log", key.ErrUnavailable
	}
	return "the device does not accept the request: check key type, mechanisms and firmware version", key.ErrMisconfigured
}

// deviceMessage extracts the device's message from an error body, which is either JSON with
// a member "message" or plain text. The message is untrusted and goes into logs, so
// deviceMessage shortens it and replaces unprintable characters.
func deviceMessage(body []byte) string {
	var decoded struct {
		Message string `json:"message"`
	}
	message := string(body)
	if json.Unmarshal(body, &decoded) == nil {
		message = decoded.Message
	}
	message = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, message)
	if len(message) > maxMessageBytes {
		message = strings.ToValidUTF8(message[:maxMessageBytes], "") + "…"
	}
	return strings.TrimSpace(message)
}

// readFull is like [io.ReadFull], but an early end of the input is not an error.
func readFull(reader io.Reader, buffer []byte) (int, error) {
	n, err := io.ReadFull(reader, buffer)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return n, err
}

// Package signer decides whether a release may be signed, and signs it with a hardware
// device.
//
// The signer does not trust the coordinator that sends it requests. It has its own pinned
// policy and its own verified copy of the log (package ledger). For each release it checks
// the publisher's request, the opening (the coordinator's signed start of the release) and
// every vote, and evaluates the policy. It then signs a decision with its statement key,
// which is separate from the device's keys. It requests signatures from the device only
// after that decision is in the log. So every signature has a public reason.
//
// Repository indexes, and files and Git tags that enough people approved, take the same
// steps.
//
// docs/design/trusted-base.md lists the files in reading order. The steps of every
// signature are in sign_execute.go.
//
// Open a ledger and a [promise.Book], then call [New]. A promise is a record on disk of the
// decision that a signature names, which prevents a second, different signature over the
// same bytes.
//
// A new signer learns the history from the log. The log does not show which signatures were
// made but not logged, or which form the signature of an rpm header has: only the promises
// record that.
package signer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/promise"
)

// MaxClockSkew is how far the time of an opening, a decision or a witnessed checkpoint may
// be ahead of the signer's clock.
const MaxClockSkew = 5 * time.Minute

// MaxCases bounds the releases in one call of [Signer.Decide].
const MaxCases = 256

// Certificate is an OpenPGP certificate and the device's key that signs for it.
type Certificate struct {
	Certificate *openpgp.Certificate
	Key         key.Key
	// Revoked is true if the certificate must not sign any more. Key may then be nil.
	Revoked bool
}

// Config configures a [Signer].
type Config struct {
	// Trust is the policy chain that starts with the pinned policy. The ledger extends it
	// with the policies in the log.
	Trust *policy.Chain
	// Ledger is the signer's verified copy of the log.
	Ledger Ledger
	// Promises records which decision each of the signer's signatures names.
	Promises *promise.Book
	// State is the directory in which a restore of the log from a backup records the file
	// names of the entries that were lost. The signer treats these names as taken. If State
	// is empty, it reads no such record.
	State string
	// Files provides the files of repositories whose indexes the signer signs. It is nil if there are none.
	Files Files
	// Key is the statement key. The signer decides only under policies that list it.
	Key attest.SigningKey
	// LinkKey signs attestations for clients of rebuilderd, another rebuilder system, if
	// the policy names the key. It can be zero.
	LinkKey attest.SigningKey
	// Certificates are the OpenPGP certificates that the signer signs with.
	Certificates []Certificate
	// ShortRPMSignaturesFrom selects short signatures for rpm headers that are decided at
	// or after this time, see evidence.ShortNotations. All signers of an installation need
	// the same value. If it is zero, a single signer switches at its next decision about a
	// new header, and stores that time in State. Several signers then decide on none.
	ShortRPMSignaturesFrom attest.Time
	// Now returns the current time, which the signer also records in its decisions.
	Now func() time.Time
	Log *slog.Logger // nil discards
}

// Signer decides and signs. It is safe for concurrent use.
type Signer struct {
	ledger   Ledger
	promises *promise.Book
	// lost holds the file names that a restore has lost; see Config.State.
	lost        lostnames.Set
	pending     pending
	pendingTags pendingTags
	cache       *signatureCache
	files       Files
	listings    listingCache
	agreements  agreements
	confirmed   confirmedEntries
	// signedIndexes maps an [indexName] to the digest of the decision on which this process
	// last signed that index. It is needed because a publisher can request the next index
	// before the published log reports that signature.
	signedIndexes sync.Map
	key           attest.SigningKey
	linkKey       attest.SigningKey
	certificates  sync.Map // Certificate or secureBoot, by fingerprint
	revokedInLog  sync.Map // revoked fingerprints of certificates and primary keys; kept when a new log continues the old one
	rsaKeys       sync.Map // maps an RSA modulus to the fingerprint of its first certificate
	short         *shortSwitch
	now           func() time.Time
	logger        *slog.Logger
	metrics       *metrics
	signatures    atomic.Uint64
}

// New returns a signer. It adds each of c.Certificates with [Signer.Hold], so that a wrong
// key in the device is found at the start.
func New(c Config) (*Signer, error) {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.Key.Algorithm() != attest.ECDSAP256 {
		return nil, fmt.Errorf("statement key is %v, must be %v", c.Key.Algorithm(), attest.ECDSAP256)
	}
	newest := c.Trust.Newest()
	if err := checkStatementKey(c.Key, newest); err != nil {
		c.Log.Warn("statement key is not in the newest policy known so far; nothing is decided until a later policy adds it",
			slog.String("signer", c.Key.Name()), slog.Uint64("policy", newest.Serial))
	}
	short, err := newShortSwitch(c)
	if err != nil {
		return nil, err
	}
	s := &Signer{
		ledger: c.Ledger, promises: c.Promises, pending: pending{names: map[suiteName]reservation{}}, cache: newSignatureCache(), files: c.Files, key: c.Key,
		pendingTags: pendingTags{names: map[tagName]pendingTag{}}, linkKey: c.LinkKey, short: short,
		now: c.Now, logger: c.Log, metrics: newMetrics(),
	}
	if c.State != "" {
		lost, err := lostnames.Read(c.State)
		if err != nil {
			return nil, err
		}
		s.lost = lost
	}
	for _, cert := range c.Certificates {
		if err := s.Hold(cert); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Signatures returns how many valid signatures the device has made for this signer.
func (s *Signer) Signatures() uint64 { return s.signatures.Load() }

// refuse logs the refusal of a request with message and about, and returns the reply. It
// counts the refusal in the metrics, with step as its label. If err is a deviceError, it
// logs a failure instead, and counts no refusal.
func (s *Signer) refuse(ctx context.Context, step, message string, err error, about ...slog.Attr) bus.SignReply {
	e := busError(err)
	level := slog.LevelWarn
	if errors.As(err, new(deviceError)) {
		message = "signing failed"
		level = slog.LevelError
	} else {
		s.metrics.refused.WithLabelValues(step, string(e.Kind)).Inc()
	}
	s.logger.LogAttrs(ctx, level, message, append(about, slog.Any("reason", err))...) //nolint:sloglint // all callers give constants
	return bus.SignReply{Error: e}
}

// refusal returns an error with a kind, which tells the coordinator whether to retry.
func refusal(kind bus.Kind, format string, args ...any) error {
	return &kindError{kind: kind, err: fmt.Errorf(format, args...)}
}

type kindError struct {
	kind bus.Kind
	err  error
}

func (e *kindError) Error() string { return e.err.Error() }
func (e *kindError) Unwrap() error { return e.err }

// busError converts err to the error that is sent to the coordinator. If err has no kind,
// the kind is invalid for malformed input, unavailable for a canceled request or a device
// fault that [key.Fault] recognizes, and otherwise denied.
//
// The reply becomes public. So for a recognized fault it contains only a fixed sentence,
// and none of the device's own text.
func busError(err error) *bus.Error {
	var k *kindError
	kind := bus.KindDenied
	fault := key.Fault(err)
	if errors.Is(err, context.Canceled) { // The bus cancels a request only when the signer stops.
		fault = key.Fault(key.ErrClosed)
	}
	switch {
	case errors.As(err, &k):
		kind = k.kind
	case errors.Is(err, attest.ErrMalformed):
		kind = bus.KindInvalid
	case fault != "":
		kind = bus.KindUnavailable
	}
	return &bus.Error{Kind: kind, Message: cmp.Or(fault, err.Error()), Code: codeOf(err)}
}

var (
	errContradictingPolicies = errors.New("the admins signed contradicting policies")
	errExpired               = errors.New("expired")
)

// codeOf returns the code by which the coordinator and publishers recognize some refusals.
func codeOf(err error) bus.Code {
	switch {
	case errors.Is(err, indexformat.ErrLaterDate): // first, because it can wrap policy.ErrNotInForce
		return bus.CodeLaterDate
	case errors.Is(err, policy.ErrNotInForce), errors.Is(err, errContradictingPolicies):
		return bus.CodeNoPolicy
	case errors.Is(err, errExpired):
		return bus.CodeExpired
	case errors.Is(err, policy.ErrUnknownSuite):
		return bus.CodeUnknownSuite
	case errors.Is(err, policy.ErrTooFewOperators):
		return bus.CodeTooFewOperators
	}
	return bus.CodeOther
}

// recoverPanic calls do. If do panics, it logs the panic and returns it as a refusal.
// Package bus recovers panics only in the goroutine that handles a request, so the
// goroutines that a request starts need this function. Otherwise one bad message would
// crash the signer, and the coordinator's retry would crash it again after each start.
func (s *Signer) recoverPanic(ctx context.Context, do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			s.logger.ErrorContext(ctx, "work on a request panicked", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			err = refusal(bus.KindInternal, "internal error, logged by the signer")
		}
	}()
	return do()
}

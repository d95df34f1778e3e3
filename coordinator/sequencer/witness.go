package sequencer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// DefaultTimeout bounds one exchange with a witness, all its requests together.
	DefaultTimeout = 5 * time.Second

	// firstBackOff and longBackOff are the first and the longest pause after a failed
	// exchange with a witness.
	firstBackOff = 250 * time.Millisecond
	longBackOff  = 15 * time.Second

	// clockTolerance is the largest accepted difference between a witness's clock and ours.
	// With a clock far ahead, every decision would seem too late; with a clock far behind,
	// no decision would.
	clockTolerance = 5 * time.Minute

	// maxRequests limits the requests for one cosignature. The second request follows a 409
	// Conflict, and the third follows another 409 if a different replica reached the
	// witness in between.
	maxRequests = 3
)

// Endpoint is the address of one of the policy's witnesses.
type Endpoint struct {
	Name string // name of the witness's key in the policy
	URL  string // submission prefix, to which /add-checkpoint is appended
}

// contradiction is the error for a witness that claims to have cosigned a history that ours
// does not continue.
type contradiction struct {
	size int64 // tree size that the witness cosigned; -1 if unknown
	why  string
	note []byte // the witness's checkpoint, unverified; nil if it serves none
}

func (c *contradiction) Error() string { return c.why }

// witness is a client for one witness, which speaks the C2SP tlog-witness protocol. A
// request must state the tree size that the witness cosigned last, so the client caches
// that size. If the cached size is wrong, the witness responds with 409 Conflict and the
// correct size.
//
// An exchange consists of the requests for one cosignature or size. At most one exchange
// runs at a time and one more may wait: callers use queue, begin and end, in that order.
type witness struct {
	key  attest.VerifierKey
	url  string
	http *http.Client
	turn chan struct{} // semaphore of capacity 1, held by the running exchange

	mu           sync.Mutex
	queued       bool // an exchange waits for its turn
	busy         bool // an exchange is under way
	cosignedSize int64
	cosignedAt   attest.Time // time of the last cosignature
	pauses       retry.Pauses
	retryAt      time.Time // earliest time for the next exchange
	fault        error     // error of the last exchange; nil if it succeeded
}

// queue reserves the single place for a waiting exchange, and reports whether it succeeded.
// It fails if the place is taken, or if the witness has no address or is in a backoff.
func (w *witness) queue(now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.queued || w.url == "" || now.Before(w.retryAt) {
		return false
	}
	w.queued = true
	return true
}

// begin waits until no other exchange is running, and starts the queued one. If a backoff
// has begun meanwhile, it returns the error that caused the backoff instead. The caller
// must call end if begin returns nil, and only then.
func (w *witness) begin(ctx context.Context) error {
	var err error
	select {
	case w.turn <- struct{}{}:
	case <-ctx.Done():
		err = ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queued = false
	if err != nil {
		return err
	}
	if time.Now().Before(w.retryAt) {
		<-w.turn
		return w.fault
	}
	w.busy = true
	return nil
}

// end finishes the running exchange and records its result err. An error starts a backoff.
func (w *witness) end(now time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	<-w.turn
	w.busy, w.fault = false, err
	if err == nil {
		w.pauses.Reset()
		w.retryAt = time.Time{}
		return
	}
	w.retryAt = now.Add(w.pauses.Next())
	if limit, ok := errors.AsType[*rateLimitError](err); ok {
		w.retryAt = limit.until
	}
}

// pauseUntil records a rate limit that a replica has stored for the witness, unless the
// witness is already paused for about as long.
func (w *witness) pauseUntil(until time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if until.Sub(w.retryAt) > time.Second { // otherwise this pause is already recorded
		w.retryAt = until
		w.fault = &rateLimitError{until}
	}
}

// assumeCosigned raises the cached size to published, the size of the newest published
// checkpoint. Another replica may have had that checkpoint cosigned, and assuming so saves
// a request. It does nothing if the last exchange failed or the cached size is zero.
func (w *witness) assumeCosigned(published int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fault == nil && w.cosignedSize > 0 {
		w.cosignedSize = max(w.cosignedSize, published)
	}
}

// setCosignedSize caches the tree size that the witness has reported.
func (w *witness) setCosignedSize(size int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cosignedSize = size
}

// failedAndIdle reports whether the last exchange has failed, and no other is running.
func (w *witness) failedAndIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fault != nil && !w.busy
}

// failedOrNoAddress reports whether the last exchange has failed, or the witness has no
// address.
func (w *witness) failedOrNoAddress() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fault != nil || w.url == ""
}

// contradicts returns the last exchange's contradiction, or nil.
func (w *witness) contradicts() *contradiction {
	w.mu.Lock()
	defer w.mu.Unlock()
	var c *contradiction
	errors.As(w.fault, &c)
	return c
}

// describeFault returns a short phrase that explains why the witness did not cosign.
func (w *witness) describeFault() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.url == "":
		return "has no address in the configuration"
	case (w.busy || w.queued) && w.fault == nil:
		return "has not answered yet"
	case w.fault == nil:
		return "was not asked"
	}
	return w.fault.Error()
}

// prover returns the consistency proof from the tree of size old to the tree of the given
// size.
type prover func(ctx context.Context, size, old int64) ([]tlog.Hash, error)

// cosign requests a cosignature for the checkpoint c, and returns the cosignature line.
// signedNote is c with the log's signature. If the witness responds with 409 Conflict and
// the size that it cosigned last, cosign retries with a proof from that size, or returns
// a [contradiction] if that size is above c.Size.
func (w *witness) cosign(ctx context.Context, c translog.Checkpoint, signedNote []byte, prove prover) ([]byte, error) {
	w.mu.Lock()
	old := w.cosignedSize
	w.mu.Unlock()
	// A larger checkpoint was cosigned meanwhile, so there is no proof from the cached
	// size. Start from zero.
	if old > c.Size {
		old = 0
	}
	for range maxRequests {
		proof, err := prove(ctx, c.Size, old)
		if err != nil {
			return nil, localError{err}
		}
		status, body, err := w.post(ctx, translog.AddCheckpoint{Old: old, Proof: proof, Checkpoint: signedNote})
		if err != nil {
			return nil, err
		}
		switch status {
		case http.StatusOK:
			return w.accept(c, signedNote, body)
		case http.StatusConflict:
			size, err := parseSize(body)
			if err != nil {
				return nil, err
			}
			if size > c.Size {
				return nil, &contradiction{size: size, why: fmt.Sprintf("says that it cosigned size %d already", size)}
			}
			if size == old {
				return nil, fmt.Errorf("answers 409 with the size that it was sent")
			}
			old = size
			w.setCosignedSize(size) // cache it now: the next request may be rate-limited
		// The witness has rejected the consistency proof.
		case http.StatusUnprocessableEntity:
			return nil, &contradiction{size: -1, why: "says that our log does not continue what it cosigned"}
		default:
			return nil, statusError(status)
		}
	}
	return nil, errors.New("reports another size at every request")
}

// errUnknownLog stands for the status 404 (the witness does not know the log) or 403 (it
// does not know the log's key).
var errUnknownLog = errors.New("it does not know this log")

func statusError(status int) error {
	if status == http.StatusNotFound || status == http.StatusForbidden {
		return fmt.Errorf("refuses with status %d: %w", status, errUnknownLog)
	}
	return fmt.Errorf("refuses with status %d", status)
}

// accept verifies the cosignature in the response body and its timestamp, records the
// cosigned size, and returns the cosignature line.
func (w *witness) accept(c translog.Checkpoint, signedNote, body []byte) ([]byte, error) {
	line, cosignature, err := translog.FindCosignature(signedNote, body, w.key)
	if err != nil {
		return nil, fmt.Errorf("answers without a valid cosignature")
	}
	if off := time.Since(cosignature.At.Time()); off.Abs() > clockTolerance {
		return nil, fmt.Errorf("has a clock that is off by %v", off.Round(time.Second))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cosignedSize, w.cosignedAt = c.Size, cosignature.At
	return line, nil
}

// size returns the tree size that the witness cosigned last. To learn it, size submits
// emptyNote, the signed checkpoint of the empty tree. Every history continues the empty
// tree, so this signature is safe even if the database is an old copy.
func (w *witness) size(ctx context.Context, emptyNote []byte) (int64, error) {
	status, body, err := w.post(ctx, translog.AddCheckpoint{Checkpoint: emptyNote})
	if err != nil {
		return 0, err
	}
	var size int64
	switch status {
	case http.StatusOK: // it had seen nothing of this log
	case http.StatusConflict:
		if size, err = parseSize(body); err != nil {
			return 0, err
		}
	default:
		return 0, statusError(status)
	}
	w.setCosignedSize(size)
	return size, nil
}

// fetchCheckpoint returns the newest checkpoint that the witness serves to monitors for the
// log origin, without verifying it. It returns nil on any failure, because not every
// witness serves checkpoints.
func (w *witness) fetchCheckpoint(ctx context.Context, origin string) []byte {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.url+"/"+attest.SHA256([]byte(origin)).String()+"/checkpoint", nil)
	if err != nil {
		return nil
	}
	status, body, err := w.do(req, translog.MaxCheckpoint)
	if err != nil || status != http.StatusOK {
		return nil
	}
	return body
}

func (w *witness) post(ctx context.Context, r translog.AddCheckpoint) (int, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url+"/add-checkpoint", bytes.NewReader(r.Marshal()))
	if err != nil {
		return 0, nil, err
	}
	return w.do(req, translog.MaxCosignatures)
}

// do sends req, and returns the response's status and body. It fails if the body has more
// than limit bytes, or if the witness requests a pause.
func (w *witness) do(req *http.Request, limit int64) (int, []byte, error) {
	resp, err := w.http.Do(req)
	if err != nil {
		return 0, nil, unreachable(err)
	}
	defer resp.Body.Close()
	if err := checkRateLimit(resp); err != nil {
		return 0, nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return 0, nil, unreachable(err)
	}
	if int64(len(body)) > limit {
		return 0, nil, errors.New("sends an answer that is too large")
	}
	return resp.StatusCode, body, nil
}

// unreachable replaces a network error with a generic one. The text becomes public, so it
// must not contain addresses.
func unreachable(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("did not answer in time")
	}
	return errors.New("unreachable")
}

// parseSize parses the body of a 409 response: a tree size in canonical decimal form,
// followed by a newline.
func parseSize(body []byte) (int64, error) {
	text, ok := strings.CutSuffix(string(body), "\n")
	size, err := strconv.ParseInt(text, 10, 64)
	if !ok || err != nil || size < 0 || size > translog.MaxTreeSize || strconv.FormatInt(size, 10) != text {
		return 0, errors.New("answers 409 without a size")
	}
	return size, nil
}

const (
	// maxRetryAfter limits the pause that a witness (a party that cosigns the log's
	// checkpoints) can request, so that one wrong response cannot stop the log
	// indefinitely.
	maxRetryAfter = time.Hour

	// headStart is how long a replica of the coordinator waits, in addition to the
	// checkpoint interval, after its round of requests to the witnesses has failed. This
	// leaves the next round to another replica, which may be able to reach the witnesses.
	headStart = time.Second
)

// earlyError reports that the policy's interval between checkpoints has not passed; wait is
// the remaining time. It is not a failure.
type earlyError struct{ interval, wait time.Duration }

func (e *earlyError) Error() string {
	return fmt.Sprintf("waiting for the next checkpoint: the policy allows one every %v", e.interval)
}

// rateLimitError reports that a witness wants no requests before the time until.
type rateLimitError struct{ until time.Time }

func (e *rateLimitError) Error() string {
	return "limits requests until " + e.until.UTC().Format("15:04:05 MST")
}

// checkRateLimit returns a [rateLimitError] if resp asks for a pause. The pause is the one
// that [httpclient.RetryAfter] finds, up to maxRetryAfter. A 429 response without one gets
// longBackOff.
func checkRateLimit(resp *http.Response) error {
	pause := min(httpclient.RetryAfter(resp), maxRetryAfter)
	if resp.StatusCode == http.StatusTooManyRequests && pause == 0 {
		pause = longBackOff
	}
	if pause == 0 {
		return nil
	}
	return &rateLimitError{time.Now().Add(pause)}
}

// shareLimit stores w's pause for the other replicas if result is a [rateLimitError].
func (s *Sequencer) shareLimit(ctx context.Context, w *witness, result error) {
	limit, limited := errors.AsType[*rateLimitError](result)
	if !limited {
		return
	}
	if err := s.store.PauseWitness(ctx, w.key.String(), time.Until(limit.until)); err != nil {
		s.log.WarnContext(ctx, "other coordinators may ask the witness too early", slog.String("witness", w.key.Name()), slog.Any("reason", err))
	}
}

// applySharedPauses loads the rate limits that the replicas have stored, and applies them
// to the given witnesses. It returns how many of these witnesses have no stored limit.
func (s *Sequencer) applySharedPauses(ctx context.Context, all []*witness) (int, error) {
	pauses, err := s.store.WitnessPauses(ctx)
	unpaused := 0
	for _, w := range all {
		if left, paused := pauses[w.key.String()]; paused {
			w.pauseUntil(time.Now().Add(left))
		} else {
			unpaused++
		}
	}
	return unpaused, err
}

// recentFailure returns the error of the last round of requests to the witnesses, if r
// has a checkpoint interval and it is too early to retry. It returns nil otherwise, and
// if that round succeeded.
func (s *Sequencer) recentFailure(r rule) error {
	if r.interval > 0 && time.Since(s.lastRoundEnd) < r.interval+headStart {
		return s.lastRoundErr
	}
	return nil
}

// takeTurn returns nil if this replica may request cosignatures now. If the policy has a
// checkpoint interval, the replicas share one round for each interval, and takeTurn claims
// that round in the store. If it is too early, takeTurn returns the last round's error, or
// else an [earlyError].
func (s *Sequencer) takeTurn(ctx context.Context, r rule) error {
	if err := s.recentFailure(r); err != nil || r.interval == 0 {
		return err
	}
	wait, err := s.store.BeginWitnessRound(ctx, r.interval)
	if err != nil {
		return err
	}
	if wait > 0 {
		return cmp.Or[error](s.lastRoundErr, &earlyError{r.interval, wait})
	}
	// Another replica may have run the last round. Assume that the witnesses cosigned its
	// checkpoint, which saves asking each witness which tree size it last cosigned.
	last, _, err := s.store.Checkpoint(ctx)
	if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
		return err
	}
	for _, w := range s.witnessesOf(r) {
		w.assumeCosigned(last.Size)
	}
	return nil
}

package dashboard

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// Limits of long polling, in which a request waits until its response changes.
const (
	// maxWait is the longest wait. It is below the usual timeouts of proxies and servers.
	maxWait = 50 * time.Second
	// maxWaiters limits the requests that wait. Further requests return at once, with a
	// Retry-After header.
	maxWaiters     = 512
	retryAfterFull = "5" // seconds
	// maxReloads limits how many waiting requests reload their data concurrently after a
	// change, so that the database stays available for other requests.
	maxReloads = 2
	// minWakeInterval is the shortest time between two wake-ups of the waiting requests.
	minWakeInterval = 100 * time.Millisecond
	// fetchRetryPause is the pause after reading the updates has failed.
	fetchRetryPause = time.Second
	// sendTime is the write timeout of a response after a wait.
	sendTime = time.Minute
)

// signal broadcasts notifications to any number of waiters.
type signal struct {
	next *atomic.Pointer[chan struct{}] // closed and replaced by notify
}

func newSignal() signal {
	s := signal{&atomic.Pointer[chan struct{}]{}}
	s.notify()
	return s
}

func (s signal) notify() {
	next := make(chan struct{})
	if last := s.next.Swap(&next); last != nil {
		close(*last)
	}
}

// wait returns a channel that the next call of notify closes.
func (s signal) wait() <-chan struct{} { return *s.next.Load() }

// longPoll implements long polling: a client that has the current response can wait for a
// different one.
type longPoll struct {
	signal // notified when the data may have changed

	changes     <-chan struct{} // [Config].Changes; may be nil
	waiterSlots chan struct{}   // a semaphore for the waiting requests
	// reloadSlots is a semaphore for the waiting requests that reload their data.
	reloadSlots chan struct{}
	ended       chan struct{} // closed when [Board.Run] returns
}

func newLongPoll(changes <-chan struct{}) *longPoll {
	return &longPoll{
		signal: newSignal(), changes: changes, waiterSlots: make(chan struct{}, maxWaiters), reloadSlots: make(chan struct{}, maxReloads),
		ended: make(chan struct{}),
	}
}

// Run receives from [Config].Changes until ctx ends. After a change, it invalidates the
// cached overview, concerns, findings and pages, wakes the long polls, and sends the new
// updates to the streams of server-sent events. When ctx ends, it ends all long polls and
// streams, and later requests do not wait.
func (b *Board) Run(ctx context.Context) {
	defer close(b.poll.ended)
	defer b.pageCache.stop()
	failing := false
	// retryTimer triggers a fetch without a change: at the start, and after a failure.
	for retryTimer := time.After(0); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
			return
		case <-b.poll.changes:
			b.overviewCache.invalidate()
			b.concernsCache.invalidate()
			b.findingsCache.invalidate()
			b.pageCache.invalidate()
			b.poll.notify()
		case <-retryTimer:
		}
		retryTimer = nil
		err := b.updates.fetch(ctx)
		if err != nil && ctx.Err() == nil {
			if !failing { // one warning is enough for an outage of the database
				b.log.WarnContext(ctx, "reading updates of releases failed, retrying", slog.Any("reason", err))
			}
			retryTimer = time.After(fetchRetryPause)
		}
		if err == nil && failing {
			b.log.InfoContext(ctx, "reading updates of releases works again")
		}
		failing = err != nil
		_ = retry.Sleep(ctx, minWakeInterval) // the loop ends with ctx
	}
}

// await returns the result of fill. If r is a long poll and the client already has that
// result, await first waits until the result changes, the client's wait times out, or the
// board stops. It does not wait if maxWaiters requests are already waiting.
//
// For a long poll, the result is already encoded: it is a [response.File] with the JSON,
// whose ETag was compared with the client's.
func (p *longPoll) await(w http.ResponseWriter, r *http.Request, fill fillFunc) (any, error) {
	timeout := requestedWait(r)
	if timeout == 0 {
		return fill(r)
	}
	load := func() (response.File, error) {
		value, err := fill(r)
		if err != nil {
			return response.File{}, err
		}
		return jsonOf(value)
	}
	change := p.wait() // subscribe before loading, so that no change is missed
	f, err := load()
	if err != nil || !clientHas(r, f) {
		return f, err
	}
	select {
	case p.waiterSlots <- struct{}{}:
		defer func() { <-p.waiterSlots }()
	default:
		w.Header().Set("Retry-After", retryAfterFull)
		return f, nil
	}
	w.Header().Set("Preference-Applied", fmt.Sprintf("wait=%.0f", timeout.Seconds()))
	from := time.Now()
	defer func() { extendDeadline(w, time.Since(from)) }()
	timer := time.NewTimer(timeout)
	defer timer.Stop()

	// Reload after each wake-up, until the result differs from the client's or the wait
	// is over.
	for keepWaiting := true; keepWaiting && err == nil && clientHas(r, f); {
		select {
		case <-change:
		case <-timer.C:
			keepWaiting = false // load once more, because not every change is notified
		case <-p.ended:
			keepWaiting = false
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
		change = p.wait()
		select {
		case p.reloadSlots <- struct{}{}:
			f, err = load()
			<-p.reloadSlots
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	return f, err
}

// extendDeadline sets the write deadline of w to sendTime from now. It also records waited
// as the time that the request's metric must not count.
func extendDeadline(w http.ResponseWriter, waited time.Duration) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTime)) // fails only for a writer without deadlines or a closed connection
	if c, ok := w.(*statusRecorder); ok {
		c.waited = waited
	}
}

// requestedWait returns how long r asks to wait for a changed response, at most maxWait. A
// long poll is a request for a JSON route, other than the event stream, with both
// If-None-Match and "Prefer: wait=N" (RFC 7240). For other requests the result is 0.
func requestedWait(r *http.Request) time.Duration {
	if kindOf(r.URL.Path) != kindJSON || isStream(r.URL.Path) || r.Header.Get("If-None-Match") == "" {
		return 0
	}
	for preference := range strings.SplitSeq(strings.Join(r.Header.Values("Prefer"), ","), ",") {
		preference, _, _ = strings.Cut(preference, ";")
		name, value, _ := strings.Cut(preference, "=")
		if !strings.EqualFold(strings.TrimSpace(name), "wait") {
			continue
		}
		const decimal, bits = 10, 32
		seconds, err := strconv.ParseUint(strings.Trim(value, " \t\""), decimal, bits)
		if err != nil {
			return 0
		}
		return min(time.Duration(seconds)*time.Second, maxWait)
	}
	return 0
}

// clientHas reports whether the If-None-Match header of r matches the ETag of f. It also
// accepts a weak tag, because a compressing proxy may have weakened it.
func clientHas(r *http.Request, f response.File) bool {
	for tag := range strings.SplitSeq(strings.Join(r.Header.Values("If-None-Match"), ","), ",") {
		if strings.TrimPrefix(strings.TrimSpace(tag), "W/") == f.Tag() {
			return true
		}
	}
	return false
}

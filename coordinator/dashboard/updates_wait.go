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

// Bounds of waiting.
const (
	// maxWait ends before proxies, and servers like ours, give up on an answer.
	maxWait = 50 * time.Second
	// maxWaiters may wait at a time. Others are told when to ask again.
	maxWaiters     = 512
	retryAfterFull = "5" // seconds
	// maxReloads may read at a time what changed, so that whoever does not wait finds
	// the database free.
	maxReloads = 2
	// minWakeInterval is the least time between two looks of those who wait.
	minWakeInterval = 100 * time.Millisecond
	// fetchRetryPause is the time between two attempts to read updates.
	fetchRetryPause = time.Second
	// sendTime is what an answer has, after the wait, to be read and sent.
	sendTime = time.Minute
)

// signal tells all who wait for it that something happened.
type signal struct {
	next *atomic.Pointer[chan struct{}] // closed when it happens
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

// wait returns a channel that is closed when something happens from now on.
func (s signal) wait() <-chan struct{} { return *s.next.Load() }

// longPoll lets clients wait for an answer that is not the one they have.
type longPoll struct {
	signal // that there is a change

	changes     <-chan struct{} // something may be another; nil never tells
	waiterSlots chan struct{}   // holds one for each waiter
	reloadSlots chan struct{}
	ended       chan struct{} // closed when nobody may wait any more
}

func newLongPoll(changes <-chan struct{}) *longPoll {
	return &longPoll{
		signal: newSignal(), changes: changes, waiterSlots: make(chan struct{}, maxWaiters), reloadSlots: make(chan struct{}, maxReloads),
		ended: make(chan struct{}),
	}
}

// Run tells clients that wait for a change, or follow releases, when there is one, see
// [Config].Changes. When ctx ends, it answers all of them, and later requests do not wait.
func (b *Board) Run(ctx context.Context) {
	defer close(b.poll.ended)
	defer b.pageCache.stop()
	failing := false
	for again := time.After(0); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
			return
		case <-b.poll.changes:
			b.overviewCache.invalidate()
			b.concernsCache.invalidate()
			b.findingsCache.invalidate()
			b.pageCache.invalidate()
			b.poll.notify()
		case <-again:
		}
		again = nil
		err := b.updates.fetch(ctx)
		if err != nil && ctx.Err() == nil {
			if !failing { // one warning is enough for an outage of the database
				b.log.WarnContext(ctx, "reading updates of releases failed, retrying", slog.Any("reason", err))
			}
			again = time.After(fetchRetryPause)
		}
		if err == nil && failing {
			b.log.InfoContext(ctx, "reading updates of releases works again")
		}
		failing = err != nil
		_ = retry.Sleep(ctx, minWakeInterval) // the loop ends with ctx
	}
}

// await answers like fill, but if the client has that answer already, only when
// there is another or its patience is at an end.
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
	change := p.wait() // before the look, so that none falls between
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
	for more := true; more && err == nil && clientHas(r, f); {
		select {
		case <-change:
		case <-timer.C:
			more = false // a last look: not every change is told
		case <-p.ended:
			more = false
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

// extendDeadline gives an answer after a wait as much time to be sent as others have. The
// wait does not count as ours.
func extendDeadline(w http.ResponseWriter, waited time.Duration) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTime)) // what has no deadline needs none
	if c, ok := w.(*statusRecorder); ok {
		c.waited = waited
	}
}

// requestedWait returns how long a client wants to wait for an answer that it does
// not have: `Prefer: wait=N` (RFC 7240) beside If-None-Match, for JSON alone.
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

// clientHas reports whether the client has a file already. A proxy that compresses
// may have made our ETag a weak one.
func clientHas(r *http.Request, f response.File) bool {
	for tag := range strings.SplitSeq(strings.Join(r.Header.Values("If-None-Match"), ","), ",") {
		if strings.TrimPrefix(strings.TrimSpace(tag), "W/") == f.Tag() {
			return true
		}
	}
	return false
}

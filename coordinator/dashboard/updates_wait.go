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
	maxWaiters = 512
	fullAgain  = "5" // seconds
	// lookers may read at a time what changed, so that whoever does not wait finds
	// the database free.
	lookers = 2
	// calm is the least time between two looks of those who wait.
	calm = 100 * time.Millisecond
	// lookAgain is the time between two attempts to read updates.
	lookAgain = time.Second
	// sendTime is what an answer has, after the wait, to be read and sent.
	sendTime = time.Minute
)

// signal tells all who wait for it that something happened.
type signal struct {
	next *atomic.Pointer[chan struct{}] // closed when it happens
}

func newSignal() signal {
	s := signal{&atomic.Pointer[chan struct{}]{}}
	s.tell()
	return s
}

func (s signal) tell() {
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

	changes <-chan struct{} // something may be another; nil never tells
	places  chan struct{}   // holds one for each waiter
	lookers chan struct{}
	ended   chan struct{} // closed when nobody may wait any more
}

func newLongPoll(changes <-chan struct{}) *longPoll {
	return &longPoll{
		signal: newSignal(), changes: changes, places: make(chan struct{}, maxWaiters), lookers: make(chan struct{}, lookers),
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
			b.poll.tell()
		case <-again:
		}
		again = nil
		err := b.updates.look(ctx)
		if err != nil && ctx.Err() == nil {
			if !failing { // one warning is enough for an outage of the database
				b.log.WarnContext(ctx, "reading updates of releases failed, retrying", slog.Any("reason", err))
			}
			again = time.After(lookAgain)
		}
		if err == nil && failing {
			b.log.InfoContext(ctx, "reading updates of releases works again")
		}
		failing = err != nil
		_ = retry.Sleep(ctx, calm) // the loop ends with ctx
	}
}

// await answers like fill, but if the client has that answer already, only when
// there is another or its patience is at an end.
func (p *longPoll) await(answer http.ResponseWriter, r *http.Request, fill fillFunc) (any, error) {
	patience := requestedWait(r)
	if patience == 0 {
		return fill(r)
	}
	look := func() (response.File, error) {
		value, err := fill(r)
		if err != nil {
			return response.File{}, err
		}
		return jsonOf(value)
	}
	change := p.wait() // before the look, so that none falls between
	f, err := look()
	if err != nil || !has(r, f) {
		return f, err
	}
	select {
	case p.places <- struct{}{}:
		defer func() { <-p.places }()
	default:
		answer.Header().Set("Retry-After", fullAgain)
		return f, nil
	}
	answer.Header().Set("Preference-Applied", fmt.Sprintf("wait=%.0f", patience.Seconds()))
	from := time.Now()
	defer func() { resume(answer, time.Since(from)) }()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for more := true; more && err == nil && has(r, f); {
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
		case p.lookers <- struct{}{}:
			f, err = look()
			<-p.lookers
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	return f, err
}

// resume gives an answer after a wait as much time to be sent as others have. The
// wait does not count as ours.
func resume(w http.ResponseWriter, waited time.Duration) {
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

// has reports whether the client has a file already. A proxy that compresses
// may have made our ETag a weak one.
func has(r *http.Request, f response.File) bool {
	for tag := range strings.SplitSeq(strings.Join(r.Header.Values("If-None-Match"), ","), ",") {
		if strings.TrimPrefix(strings.TrimSpace(tag), "W/") == f.Tag() {
			return true
		}
	}
	return false
}

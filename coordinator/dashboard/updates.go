package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// livePage is implemented by pages that update themselves while they show an unfinished
// release. Such a page subscribes to a topic of the server-sent events.
type livePage interface {
	// topic returns the topic of the updates that can change the page, or "" if the page
	// shows nothing unfinished.
	topic() string
}

var (
	_ livePage = Home{}
	_ livePage = List{}
	_ livePage = PackagePage{}
	_ livePage = Release{}
	_ livePage = Suite{}
)

// Topics of updates. A release's id or a suite's name follows the prefix.
const (
	topicAll     = "all"
	topicSuite   = "suite/"
	topicRelease = "release/"
)

func (r Release) topic() string {
	// A finished release still changes while a comparison of its builds is pending.
	if r.Final && (r.Differences == nil || !r.Differences.Pending) {
		return ""
	}
	return topicRelease + r.Release.String()
}

// topic follows the suite of the package's unfinished releases, or all suites if they are
// in several. Following single releases would miss the next attempt and other
// architectures, which have their own release IDs.
func (p PackagePage) topic() string {
	topic := ""
	for _, l := range p.Latest {
		switch {
		case l.Final:
		case topic != "" && topic != topicSuite+l.Suite:
			return topicAll
		default:
			topic = topicSuite + l.Suite
		}
	}
	return topic
}

func (h Home) topic() string {
	if slices.ContainsFunc(h.Suites, func(s SuiteShare) bool { return s.Waiting > 0 }) {
		return topicAll
	}
	for _, r := range h.Newest {
		if !r.Final {
			return topicAll
		}
	}
	return ""
}

func (s Suite) topic() string {
	if len(s.Open) == 0 && s.Waiting == 0 {
		return ""
	}
	return topicSuite + s.Name
}

func (l List) topic() string {
	for _, r := range l.Releases {
		switch {
		case r.Final:
		case l.Suite != "":
			return topicSuite + l.Suite
		default:
			return topicAll
		}
	}
	return ""
}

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

// Limits of the streams of server-sent events.
const (
	// maxStreams limits the open streams. Each takes about 50 kB.
	maxStreams = 4096
	// streamTime is how long a stream stays open. Its client then reconnects.
	streamTime = time.Hour
	// maxRecent is the number of updates that are kept in memory, for clients that
	// reconnect.
	maxRecent = 4096
	// readBatch is the number of updates that fetch reads from the database at a time.
	readBatch = 1000
	// sendBatch limits the updates in one write to a client. Otherwise a client could make
	// the board buffer its whole backlog, and never read it.
	sendBatch = 200
	// heartbeat is the interval of keep-alive messages. It is shorter than the idle timeout
	// of proxies.
	heartbeat = 20 * time.Second
	// streamWriteTimeout is how long a write to a client may block. A slow client gets no
	// buffer beyond that of its connection.
	streamWriteTimeout = 10 * time.Second
)

// isStream reports whether path serves server-sent events.
func isStream(path string) bool { return path == "/events" || path == "/api/v1/events" }

// stream fans the updates of releases out to all clients of server-sent events. Updates
// have ascending numbers, which serve as event IDs. [Board.Run] fetches new updates into a
// buffer, and notifies the embedded signal. Each client's handler then reads from the
// buffer at its own pace, or from the database if it is further behind.
type stream struct {
	signal

	reader      Reader
	marks       insecureMarks
	clientSlots chan struct{} // a semaphore for the connected clients
	replaySlots chan struct{} // a semaphore for the clients that read old updates from the database

	mu       sync.Mutex
	caughtUp bool    // the buffer has caught up with the database at least once
	recent   []event // the updates with numbers in (since, last]; never modified in place
	since    int64
	last     int64
}

// event is an update with its text in the format of server-sent events.
type event struct {
	coordinator.Update

	text string
}

func newStream(reader Reader) *stream {
	return &stream{signal: newSignal(), reader: reader, marks: insecureMarks{reader: reader}, clientSlots: make(chan struct{}, maxStreams), replaySlots: make(chan struct{}, maxReloads)}
}

// Update is the JSON form of an update of a release in a stream.
type Update struct {
	Number       int64         `json:"number"`
	Change       string        `json:"change"` // "state", or "progress" if the state is the same as before
	At           attest.Time   `json:"at"`
	Release      attest.Digest `json:"release"`
	State        bus.State     `json:"state"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Insecure     bool          `json:"insecure,omitzero"` // the release's policy is marked as insecure
}

func (s *stream) eventsOf(ctx context.Context, updates []coordinator.Update) ([]event, error) {
	events := make([]event, len(updates))
	for i, u := range updates {
		insecure, err := s.marks.insecure(ctx, u.Policy)
		if err != nil {
			return nil, err
		}
		update := Update{
			Number: u.Sequence, Change: "state", At: u.At, Release: u.Release,
			State: u.State, Suite: u.Suite, Source: u.Source, Version: u.Version, Architecture: u.Architecture, Insecure: insecure,
		}
		if u.Progress {
			update.Change = "progress"
		}
		data, err := json.Marshal(update)
		if err != nil {
			return nil, err
		}
		events[i] = event{u, fmt.Sprintf("id: %d\ndata: %s\n\n", u.Sequence, data)}
	}
	return events, nil
}

// fetch appends the new updates from the database to the buffer, and wakes the clients.
// Only [Board.Run] may call it, because it reads caughtUp and last without the lock.
func (s *stream) fetch(ctx context.Context) error {
	// Until a fetch has succeeded, start over with the newest maxRecent updates.
	if !s.caughtUp {
		last, err := s.reader.LastUpdate(ctx)
		if err != nil {
			return err
		}
		s.reset(max(last-maxRecent, 0))
	}
	for {
		updates, err := s.reader.UpdatesAfter(ctx, s.last, readBatch)
		if err != nil {
			return err
		}
		events, err := s.eventsOf(ctx, updates)
		if err != nil {
			return err
		}
		s.add(events, len(events) < readBatch)
		if len(events) > 0 {
			s.notify()
		}
		if len(events) < readBatch {
			return nil
		}
	}
}

// reset empties the buffer, and makes it start after the update with the number after.
func (s *stream) reset(after int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since = after
	s.last = after
	s.recent = nil
}

// add appends events to the buffer, and drops the oldest beyond maxRecent. caughtUp is true
// if the database has no further updates.
func (s *stream) add(events []event, caughtUp bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.caughtUp = s.caughtUp || caughtUp
	if len(events) == 0 {
		return
	}
	s.recent = slices.Concat(s.recent, events)
	s.last = events[len(events)-1].Sequence
	if excess := len(s.recent) - maxRecent; excess > 0 {
		s.since = s.recent[excess-1].Sequence
		s.recent = s.recent[excess:]
	}
}

// newest returns the number of the newest update. The bool is false until fetch has
// succeeded once.
func (s *stream) newest() (int64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, s.caughtUp
}

// after returns up to sendBatch updates whose numbers are above number, and the number to
// pass to the next call. It reads from the database if the buffer does not reach back
// that far.
func (s *stream) after(ctx context.Context, number int64) ([]event, int64, error) {
	s.mu.Lock()
	recent := s.recent
	since := s.since
	last := s.last
	s.mu.Unlock()
	// The buffer has all the updates that the client lacks.
	if number >= since {
		i, _ := slices.BinarySearchFunc(recent, number+1, func(e event, n int64) int { return cmp.Compare(e.Sequence, n) })
		if len(recent)-i > sendBatch {
			return recent[i : i+sendBatch], recent[i+sendBatch-1].Sequence, nil
		}
		return recent[i:], max(number, last), nil
	}
	select {
	case s.replaySlots <- struct{}{}:
		defer func() { <-s.replaySlots }()
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}

	// The client is behind the buffer, so replay its updates from the database.
	updates, err := s.reader.UpdatesAfter(ctx, number, sendBatch)
	if err != nil {
		return nil, 0, err
	}
	events, err := s.eventsOf(ctx, updates)
	if len(events) == sendBatch {
		return events, events[len(events)-1].Sequence, err
	}
	if len(events) > 0 {
		since = max(since, events[len(events)-1].Sequence)
	}
	// The database has no more updates, so continue from the last one that was read or from
	// the buffer's start, whichever is later. The numbers in between may belong to deleted
	// updates.
	return events, since, err
}

// subscription selects the updates that a client gets.
type subscription struct {
	matches func(event) bool
	after   int64 // the number of the client's last update, or -1 for only new ones
}

// parseSubscription returns the [subscription] for the parameter "topic" and the header
// Last-Event-ID of r.
func parseSubscription(r *http.Request) (any, error) {
	sub := subscription{after: -1}
	topic := r.URL.Query().Get("topic")
	suite, isSuite := strings.CutPrefix(topic, topicSuite)
	id, isRelease := strings.CutPrefix(topic, topicRelease)
	switch {
	// Only the API's route has a default topic.
	case topic == topicAll, topic == "" && r.URL.Path != "/events":
		sub.matches = func(event) bool { return true }
	case isSuite && suite != "" && len(suite) <= maxFilter:
		sub.matches = func(e event) bool { return e.Suite == suite }
	case isRelease:
		release, err := attest.ParseDigest(id)
		if err != nil {
			return nil, badRequest("The topic %q names no release: its id has 64 lower-case hexadecimal digits.", topicRelease)
		}
		sub.matches = func(e event) bool { return e.Release == release }
	default:
		return nil, badRequest("Give one topic: all, suite/NAME or release/ID.")
	}
	if last := r.Header.Get("Last-Event-ID"); last != "" {
		const decimal, bits = 10, 63
		number, err := strconv.ParseUint(last, decimal, bits)
		if err != nil {
			return nil, badRequest("Last-Event-ID is not the number of an update.")
		}
		sub.after = int64(number)
	}
	return sub, nil
}

// events streams updates until the client disconnects or is too slow, the request times
// out, or the board stops.
func (b *Board) events(w http.ResponseWriter, r *http.Request, value any) error {
	sub, ok := value.(subscription)
	if !ok {
		return errInternal
	}
	select {
	case b.updates.clientSlots <- struct{}{}:
		defer func() { <-b.updates.clientSlots }()
	default:
		return errTooManyStreams
	}
	newest, ok := b.updates.newest()
	if !ok {
		return errDatabaseDown
	}
	if sub.after < 0 || sub.after > newest { // a number beyond the newest must come from another database
		sub.after = newest
	}
	h := w.Header()
	h.Set("Content-Type", response.TypeEvents)
	h.Set("Cache-Control", "no-store, no-transform")
	h.Set("X-Accel-Buffering", "no") // nginx would hold events back
	if r.Method == http.MethodHead {
		return nil
	}
	// Keep the stream's duration out of the metric of request times.
	from := time.Now()
	defer func() { extendDeadline(w, time.Since(from)) }()
	b.sendEvents(w, r, sub)
	return nil
}

// sendEvents writes the body of a stream: the updates that match sub, and keep-alive
// messages.
func (b *Board) sendEvents(w http.ResponseWriter, r *http.Request, sub subscription) {
	connection := http.NewResponseController(w)
	// Begin with an ID without data, which gives the client a position to resume from and
	// shows proxies that the stream is alive. The random retry delay keeps the clients of a
	// stopped board from all reconnecting at once.
	var text bytes.Buffer
	fmt.Fprintf(&text, "retry: %d\nid: %d\n\n", 1000+rand.IntN(4000), sub.after) //nolint:gosec // no secret
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for {
		// Subscribe before reading, so that no update is missed.
		change := b.updates.wait()
		events, upTo, err := b.updates.after(r.Context(), sub.after)
		if err != nil {
			return // the client reconnects with the last number that it got
		}
		for _, e := range events {
			if sub.matches(e) {
				text.WriteString(e.text)
			}
		}
		sub.after = upTo
		if text.Len() > 0 {
			_ = connection.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
			if _, err := text.WriteTo(w); err != nil || connection.Flush() != nil {
				return
			}
		}
		// Do not wait while the client is still behind.
		if newest, _ := b.updates.newest(); sub.after < newest {
			continue
		}
		select {
		case <-change:
		case <-beat.C:
			// An ID without data serves as the keep-alive message.
			fmt.Fprintf(&text, "id: %d\n\n", sub.after)
		case <-b.poll.ended:
			return
		case <-r.Context().Done():
			return
		}
	}
}

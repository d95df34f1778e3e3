package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
)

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

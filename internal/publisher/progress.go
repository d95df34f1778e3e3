package publisher

import (
	"context"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/query"
)

// EventKind says how an [Event] is meant to be shown.
type EventKind int

// The kinds of events.
const (
	// Activity says what is being done. It replaces the activity before it. An empty text ends it.
	Activity EventKind = iota
	// Waiting gives the reason for a wait. The same reason may be sent many times.
	Waiting
	// Note is information that may help the user.
	Note
	// Hint says what the user may do next.
	Hint
	// Warning is a problem that does not stop the work.
	Warning
	// Transfer is an [Activity] that can take so long that a log should show it from time to time.
	Transfer
	// Followed means that the client has stopped waiting for a release. It ends the
	// [Waiting] events of that release.
	Followed
)

// Event is a message for the user. Its texts may come from untrusted sources, and may
// contain control characters.
type Event struct {
	Kind    EventKind
	Subject string // what is waited for or transferred; empty if the whole work waits
	Text    string
	Release *query.Release // the release that is waited for, or nil
	// Routine marks a [Waiting] event that every release has, and that a log may leave out.
	Routine bool
}

// Progress receives events. It may be called concurrently. A nil Progress discards them.
type Progress func(Event)

func (p Progress) send(kind EventKind, subject, text string) {
	if p != nil {
		p(Event{Kind: kind, Subject: subject, Text: text})
	}
}

// Activityf sends an [Activity].
func (p Progress) Activityf(format string, args ...any) {
	p.send(Activity, "", fmt.Sprintf(format, args...))
}

// Transfer sends a [Transfer] event which reports that done of size bytes have been
// transferred.
func (p Progress) Transfer(what string, done, size int64) {
	const percent = 100
	p.send(Transfer, what, fmt.Sprintf("%s: %d%% of %s", what, percent*min(done, size)/max(size, 1), words.Size(size)))
}

// Count sends a [Transfer] event which reports that done of all items have been processed.
func (p Progress) Count(what string, done, all int) {
	p.send(Transfer, what, fmt.Sprintf("%s: %d of %d", what, done, all))
}

// Reading wraps from in a reader that periodically sends [Transfer] events, and fails once
// ctx is done. size is the expected number of bytes.
func (p Progress) Reading(ctx context.Context, what string, size int64, from io.Reader) io.Reader {
	return &progressReader{ctx: ctx, from: from, progress: p, label: what, size: size}
}

// Idle ends the last [Activity].
func (p Progress) Idle() { p.send(Activity, "", "") }

// Wait sends a [Waiting] event for the whole work.
func (p Progress) Wait(reason string) { p.send(Waiting, "", reason) }

// WaitOn sends a [Waiting] event whose subject is what.
func (p Progress) WaitOn(what, reason string) { p.send(Waiting, what, reason) }

// Notef sends a [Note].
func (p Progress) Notef(format string, args ...any) { p.send(Note, "", fmt.Sprintf(format, args...)) }

// Hintf sends a [Hint].
func (p Progress) Hintf(format string, args ...any) { p.send(Hint, "", fmt.Sprintf(format, args...)) }

// Warnf sends a [Warning].
func (p Progress) Warnf(format string, args ...any) {
	p.send(Warning, "", fmt.Sprintf(format, args...))
}

// progressReader is a reader that sends a [Transfer] event at the first byte and then every
// 4 MiB, and fails once its context is done.
type progressReader struct {
	ctx        context.Context //nolint:containedctx // an io.Reader knows no contexts
	from       io.Reader
	progress   Progress
	label      string
	done, size int64
}

// Read implements [io.Reader].
func (r *progressReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	const step = 4 << 20
	n, err := r.from.Read(b)
	before := r.done
	r.done += int64(n)
	if n > 0 && (before == 0 || before/step != r.done/step) {
		r.progress.Transfer(r.label, r.done, r.size)
	}
	return n, err
}

package publisher

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

var (
	// ErrRefused means that an index is not signed, and will not be unless it is requested
	// again.
	ErrRefused = errors.New("refused")
	// ErrPending means that the deadline has passed. The release or index may still be
	// signed.
	ErrPending = failure.Newf(failure.Timeout, "still pending")
)

// Pendingf returns an error that wraps [ErrPending]. The formatted message describes what
// was being waited for.
func Pendingf(format string, args ...any) error {
	return failure.Advise(fmt.Errorf("%w: %w", ErrPending, fmt.Errorf(format, args...)),
		"run the command again to continue; --timeout sets how long it waits")
}

// refusal wraps an error so that it also matches [ErrRefused], without changing its text.
type refusal struct{ error }

// Unwrap lets [errors.Is] and [errors.As] find both [ErrRefused] and the wrapped error.
func (r refusal) Unwrap() []error { return []error{ErrRefused, r.error} }

// Refusedf returns an error with the formatted message that wraps [ErrRefused].
func Refusedf(format string, args ...any) error {
	return failure.New(failure.Refused, refusal{fmt.Errorf(format, args...)})
}

// IsRefusal reports whether err is a server's reply that rejects a request as denied,
// invalid or conflicting.
func IsRefusal(err error) bool {
	kind := bus.KindOf(err)
	return bus.Answered(err) && (kind == bus.KindDenied || kind == bus.KindInvalid || kind == bus.KindConflict)
}

// AdviseRetry adds the advice to run the command again if err means that a server was
// unavailable. It returns other errors unchanged.
func AdviseRetry(err error) error {
	if bus.KindOf(err) != bus.KindUnavailable {
		return err
	}
	return failure.Advise(err, "it is safe to run the command again; --timeout sets how long it retries")
}

package logkey

import (
	"errors"
	"fmt"
)

// Errors that callers act on. An error about a log that does not verify wraps
// monitor.ErrNotVerified.
var (
	// ErrInput says that what the caller gave cannot be used: a key, a policy, a directory.
	ErrInput = errors.New("unusable input")
	// ErrSameKey says that the next policy leaves the log its key.
	ErrSameKey = errors.New("does not change the log's key")
	// ErrTimeout says that [Change].Timeout is over. The same call to [Switch] goes on
	// from there.
	ErrTimeout = errors.New("timeout")
)

// problem is an error with advice on what to do next. Both name the flags of the
// commands that use this package.
type problem struct {
	kind   error // one of those that callers act on, or nil
	cause  error
	advice string
}

// fail returns an error of a kind. Its text is that of the format alone.
func fail(kind error, format string, args ...any) *problem {
	return &problem{kind: kind, cause: fmt.Errorf(format, args...)}
}

func (p *problem) advise(format string, args ...any) *problem {
	p.advice = fmt.Sprintf(format, args...)
	return p
}

// Error implements error.
func (p *problem) Error() string { return p.cause.Error() }

// Unwrap implements errors.Unwrap.
func (p *problem) Unwrap() error { return p.cause }

// Is implements errors.Is.
func (p *problem) Is(target error) bool { return target == p.kind }

// Advice says what to do next. It may be empty.
func (p *problem) Advice() string { return p.advice }

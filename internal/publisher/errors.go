package publisher

import (
	"errors"
	"fmt"
)

// The kinds of errors, for [errors.Is].
var (
	// ErrRefused says that an index is not signed, and will not be unless it is requested again.
	ErrRefused = errors.New("refused")
	// ErrPending says that the deadline passed. The index may still be signed.
	ErrPending = errors.New("still pending")
	// ErrInput says that the caller named a wrong file or index. Nothing was sent.
	ErrInput = errors.New("wrong input")
	// ErrNoIndex says that the policy does not let the publisher request such an index. Nothing
	// was sent.
	ErrNoIndex = errors.New("no such index")
)

// problem is an error with a kind, and with advice for a person.
type problem struct {
	kind   error // nil if it is none of the above
	cause  error
	advice string
}

func problemf(kind error, format string, args ...any) *problem {
	return &problem{kind: kind, cause: fmt.Errorf(format, args...)}
}

func (p *problem) advise(format string, args ...any) error {
	p.advice = fmt.Sprintf(format, args...)
	return p
}

// Error implements error.
func (p *problem) Error() string { return p.cause.Error() }

// Unwrap implements errors.Unwrap.
func (p *problem) Unwrap() error { return p.cause }

// Is reports whether the problem is of a kind.
func (p *problem) Is(kind error) bool { return kind == p.kind }

// Advice says what to do next. It may be empty.
func (p *problem) Advice() string { return p.advice }

func pending(format string, args ...any) error {
	return problemf(ErrPending, "still pending: "+format, args...).advise("run the command again to continue; --timeout sets how long it waits")
}

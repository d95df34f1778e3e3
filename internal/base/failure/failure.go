// Package failure gives an error the two things that a command needs to report it: an exit
// status, and advice on what to do next.
package failure

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest/evidence"
)

// The exit statuses of reprosign. Scripts rely on them; none ever changes its meaning.
// `reprosign help exit-codes` describes them for users.
const (
	OK          = 0
	Failed      = 1   // anything not listed below
	Usage       = 2   // wrong arguments, settings or input files
	Refused     = 3   // the release or index will not be signed
	Denied      = 4   // keys, policy or a quota do not permit it
	Unavailable = 5   // a server cannot be reached
	Unverified  = 6   // evidence or a log does not verify
	Alarm       = 7   // a monitor has an alarm
	Timeout     = 124 // the result is still pending; the status that timeout(1) uses
	Interrupted = 130 // as a shell reports SIGINT
)

type statusError struct {
	error
	status int
}

// Unwrap implements errors.Unwrap.
func (m *statusError) Unwrap() error { return m.error }

// New attaches an exit status to err. It returns nil if err is nil.
func New(status int, err error) error {
	if err == nil {
		return nil
	}
	return &statusError{err, status}
}

// Newf is [New] for an error made with [fmt.Errorf].
func Newf(status int, format string, args ...any) error {
	return New(status, fmt.Errorf(format, args...))
}

// Usagef returns an error with the status [Usage], for a mistake in arguments or
// configuration.
func Usagef(format string, args ...any) error { return Newf(Usage, format, args...) }

// StatusOf returns the exit status for err, by the first rule that applies:
//
//  1. [OK] for nil
//  2. the outermost status that [New] has attached
//  3. [Unverified] for [evidence.ErrNotVerified]
//  4. the result of a wrapped error's ExitStatus method
//  5. [Failed]
func StatusOf(err error) int {
	if err == nil {
		return OK
	}
	if m, ok := errors.AsType[*statusError](err); ok {
		return m.status
	}
	if errors.Is(err, evidence.ErrNotVerified) {
		return Unverified
	}
	if e, ok := errors.AsType[exitStatuser](err); ok {
		return e.ExitStatus()
	}
	return Failed
}

// exitStatuser is an error that knows its exit status, such as an error reply on the
// message bus.
type exitStatuser interface {
	error
	ExitStatus() int
}

type markedError struct {
	error
	kind error
}

// Unwrap implements errors.Unwrap.
func (m *markedError) Unwrap() error { return m.error }

// Is implements errors.Is.
func (m *markedError) Is(target error) bool { return target == m.kind }

// Mark wraps err so that [errors.Is] matches it with kind, and callers need not inspect its
// text. The error keeps its text, its status and its advice.
func Mark(err, kind error) error { return &markedError{err, kind} }

// advisor is an error with advice, which may be empty. Packages that cannot import this one
// implement the interface themselves.
type advisor interface {
	error
	Advice() string
	Unwrap() error
}

type adviceError struct {
	error
	advice string
}

// Unwrap implements errors.Unwrap.
func (a *adviceError) Unwrap() error { return a.error }

// Advice implements advisor.
func (a *adviceError) Advice() string { return a.advice }

// Advise attaches advice on what to do next to err. The error keeps its text and its
// status. Advise returns nil if err is nil.
func Advise(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return &adviceError{err, fmt.Sprintf(format, args...)}
}

// Advice returns the advice in err's chain, the outermost first. Of joined errors, it
// follows only the first one that can have advice.
func Advice(err error) []string {
	var all []string
	for {
		a, ok := errors.AsType[advisor](err)
		if !ok {
			return all
		}
		if advice := a.Advice(); advice != "" {
			all = append(all, advice)
		}
		err = a.Unwrap()
	}
}

// InlineAdvice puts an error's advice into its text, for places that show only the text.
func InlineAdvice(err error) error {
	for _, advice := range Advice(err) {
		err = fmt.Errorf("%w; %s", err, advice)
	}
	return err
}

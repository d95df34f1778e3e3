package bus

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// Kind classes an error on the bus for programs.
type Kind string

// The kinds of errors and what a caller does about them.
const (
	KindInvalid     Kind = "invalid"     // the message is wrong; do not repeat it
	KindDenied      Kind = "denied"      // signature, key, policy or quota says no
	KindNotFound    Kind = "not-found"   // no such release, or none that may be shown
	KindConflict    Kind = "conflict"    // contradicts what is recorded already
	KindNotReady    Kind = "not-ready"   // votes, settle time or log entry missing; later
	KindUnavailable Kind = "unavailable" // device, database or signer away; back off and repeat
	KindInternal    Kind = "internal"    // a fault of ours, logged there
)

// Error is an error as it travels: a kind for programs and a sentence for people.
type Error struct {
	Kind    Kind   `json:"kind"`
	Message string `json:"message"`
	Code    Code   `json:"code,omitempty"`
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// ExitStatus returns the status of a command that ends with this error.
func (e *Error) ExitStatus() int {
	switch e.Kind {
	case KindDenied:
		return failure.Denied
	case KindUnavailable:
		return failure.Unavailable
	default:
		return failure.Failed
	}
}

// Errorf returns an Error of a kind.
func Errorf(kind Kind, format string, args ...any) *Error {
	return &Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

// KindOf returns the kind of an error of this package's calls, KindInternal
// for any other error, and "" for nil.
func KindOf(err error) Kind {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return KindInternal
}

// Answered reports whether an error is the answer of the other side. If not, it arose here or
// in the NATS server, and says nothing about the question.
func Answered(err error) bool {
	var answer *Error
	var own *localError
	return errors.As(err, &answer) && !errors.As(err, &own) && !errors.As(err, &Unanswered{})
}

// localError is an Error that arose on this side, with its cause.
type localError struct {
	as    *Error
	cause error
}

func wrapf(cause error, kind Kind, format string, args ...any) error {
	return &localError{Errorf(kind, format, args...), cause}
}

// Error implements error.
func (e *localError) Error() string {
	if e.cause == nil {
		return e.as.Message
	}
	return e.as.Message + ": " + e.cause.Error()
}

// Unwrap makes both the kind and the cause visible to errors.As and errors.Is.
func (e *localError) Unwrap() []error {
	if e.cause == nil {
		return []error{e.as}
	}
	return []error{e.as, e.cause}
}

// Code tells programs what the sentence beside it tells people. It is empty if none was sent.
// Codes are stored, so their values must not change.
type Code string

// The codes of refusals by a signer or a coordinator.
const (
	CodeOther     Code = "other"
	CodeLaterDate Code = "later-date" // the same packages in a later index can be signed
	CodeNoPolicy  Code = "no-policy"  // nothing is signed until the admins sign a policy
	CodeExpired   Code = "expired"    // the release has expired by the signer's clock

	CodeUnknownSuite    Code = "unknown-suite"     // the policy has no such suite
	CodeTooFewOperators Code = "too-few-operators" // too few operators rebuild the architecture
	CodeWrongKey        Code = "wrong-key"         // the publisher's key in the policy did not sign the request
)

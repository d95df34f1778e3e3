package reason

import (
	"cmp"
	"errors"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// OfError returns the machine-readable code of err, which may be another party's refusal or
// a local error. It returns [bus.CodeOther] if it does not recognize err.
func OfError(err error) bus.Code {
	answer, isAnswer := errors.AsType[*bus.Error](err)
	switch {
	case isAnswer && answer.Code != "":
		return answer.Code
	case errors.Is(err, indexformat.ErrLaterDate): // first, because it can wrap policy.ErrNotInForce
		return bus.CodeLaterDate
	case errors.Is(err, policy.ErrNotInForce):
		return bus.CodeNoPolicy
	case errors.Is(err, policy.ErrUnknownSuite):
		return bus.CodeUnknownSuite
	case errors.Is(err, policy.ErrTooFewOperators):
		return bus.CodeTooFewOperators
	}
	return bus.CodeOther
}

// WithdrawnFile returns the name of the withdrawn file that has ended a release, or "" if
// there is none. text and code are the release's reason. A reason that was stored before
// codes named the file has it only in text.
func WithdrawnFile(text string, code policy.ReasonCode) string {
	return cmp.Or(code.WithdrawnFile, parseWithdrawnFile(text))
}

// DateDiffers reports whether the likely cause of the differences is a date.
func DateDiffers(d *bus.Differences) bool {
	return builddiff.CauseKind(d.CauseCode) == builddiff.CauseDate
}
